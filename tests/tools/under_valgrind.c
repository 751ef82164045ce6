/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Preloaded into daemons that run under Debian 12's valgrind. It lacks openat2, and cannot start
 * /proc/self/exe. */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <spawn.h>
#include <stdarg.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

long syscall(long number, ...)
{
    static typeof(syscall) *_Atomic real;
    long args[6];
    va_list list;

    va_start(list);
    for (int i = 0; i < 6; i++)
        args[i] = va_arg(list, long);
    va_end(list);
    real = real ?: dlsym(RTLD_NEXT, "syscall");
    if (number != SYS_openat2)
        return real(number, args[0], args[1], args[2], args[3], args[4], args[5]);
    const struct open_how *how;
    memcpy(&how, &args[2], sizeof(args[2]));
    return real(SYS_openat, args[0], args[1],
                how->flags | (how->resolve & RESOLVE_NO_SYMLINKS ? O_NOFOLLOW : 0), how->mode);
}

int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *attr, char *const argv[], char *const env[])
{
    typeof(posix_spawn) *real = dlsym(RTLD_NEXT, "posix_spawn");
    char own[PATH_MAX] = "";

    if (strcmp(path, "/proc/self/exe") == 0 && readlink(path, own, sizeof(own) - 1) > 0)
        path = own;
    return real(pid, path, actions, attr, argv, env);
}
