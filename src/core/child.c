/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/child.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>

#include "core/env.h"
#include "core/pidfd.h"

int child_await(pid_t pid, uint64_t until_ns)
{
    AUTO_FD watch = pidfd_open(pid, 0);
    const int ret = watch < 0 ? -errno : env_poll(watch, POLLIN, until_ns);
    int status = 0;

    assert(pid > 1);
    if (ret < 0)
        kill(getpgid(pid) == pid ? -pid : pid, SIGKILL);
    if (ret < 0 && watch >= 0)
        (void)env_poll(watch, POLLIN, env_now_ns() + NS_PER_S); /* it may hang in the kernel */
    const bool has_ended = waitpid(pid, &status, watch < 0 ? 0 : WNOHANG) == pid;
    return ret < 0 ? ret : has_ended ? status : -ECHILD;
}
