/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The old process. Until it sends COMMIT it keeps the kernel's connection and its sessions to
 * itself, so it can go on whatever the successor does. After that it only exits. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "core/env_local.h"
#include "core/process.h"
#include "daemon/handover/channel.h"
#include "daemon/handover/contacts.h"
#include "daemon/handover/handover.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/host/guard.h"

enum {
    READY_LIMIT_S = 30,
    LOAD_LIMIT_S = 10, /* the mount is paused */
    SERVING_LIMIT_S = 60,
};

struct successor {
    pid_t pid;
    int channel, output;
};

static char **successor_words; /* NULL: there was no memory */

void predecessor_remember(int argc, char **argv)
{
    AUTO_FREE char *directory = getcwd(NULL, 0);
    AUTO_FREE char **words = calloc((size_t)argc + 2, sizeof(*words));

    if (!words || asprintf(&words[1], TAKE_OVER_OPTION "%s", directory ?: "/") < 0)
        return;
    words[0] = process_path((const char *)getauxval(AT_EXECFN) ?: argv[0]);
    bool is_complete = words[0];
    for (int i = 1; i < argc; i++) {
        words[i + 1] = strdup(argv[i]);
        is_complete = is_complete && words[i + 1];
    }
    for (int i = 0; i <= argc && !is_complete; i++)
        free(words[i]);
    if (is_complete)
        successor_words = TAKE(words);
}

static void word_quote(FILE *out, const char *word)
{
    fputc('\'', out);
    for (; *word; word++)
        if (*word == '\'')
            fputs("'\\''", out);
        else
            fputc(*word, out);
    fputc('\'', out);
}

/* To enter a directory of the mount, the new process would need its own reply. */
char *recovery_command(const char *mountpoint)
{
    char *text = NULL;
    size_t bytes;
    FILE *out = successor_words ? open_memstream(&text, &bytes) : NULL;

    if (!out)
        return NULL;
    const char *directory = successor_words[1] + strlen(TAKE_OVER_OPTION);
    const size_t length = strlen(mountpoint);
    const bool is_inside = strncmp(directory, mountpoint, length) == 0 &&
                           (directory[length] == '/' || directory[length] == '\0');
    word_quote(out, successor_words[0]);
    fputs(" " RECOVER_OPTION, out);
    word_quote(out, is_inside ? "/" : directory);
    for (char **word = successor_words + 2; *word; word++) {
        fputc(' ', out);
        word_quote(out, *word);
    }
    if (fclose(out) != 0)
        free(TAKE(text));
    return text;
}

bool may_change_process(const struct args *args)
{
    return !args->no_daemon && !args->pid_file && !args->socket_file;
}

static int successor_start(struct successor *next)
{
    int pair[2];

    next->output = memfd_create("mortar-output", MFD_CLOEXEC);
    const int ret = next->output < 0 ? -errno : env_local_pair(pair);
    if (ret < 0)
        return ret;
    AUTO_FD theirs = pair[1];
    const struct process_program program = {
        .words = successor_words, .input = theirs, .output = next->output, .leads_session = true
    };
    next->channel = pair[0];
    return process_spawn(&program, &next->pid);
}

static void successor_end(void *arg)
{
    const struct successor *next = arg;

    if (next->pid > 0 && kill(next->pid, SIGKILL) == 0)
        while (waitpid(next->pid, NULL, 0) < 0 && errno == EINTR)
            ;
}

/* Its last line of output is the best reason. */
static void successor_blame(const struct successor *next, struct handover *state, int ret)
{
    char text[HANDOVER_WHY_SIZE] = "";
    const struct iovec iov = { text, sizeof(text) - 1 };
    const int64_t end = env_lseek(next->output, 0, SEEK_END);
    const ssize_t bytes = env_preadv(next->output, &iov, 1,
                                     (uint64_t)MAX(end - (int64_t)iov.iov_len, 0));

    if (bytes > 0 && text[bytes - 1] == '\n')
        text[bytes - 1] = '\0';
    const char *line = strrchr(text, '\n') ? strrchr(text, '\n') + 1 : text;
    if (!*line)
        line = ret == -EPIPE ? "it has ended" : strerror(-ret);
    handover_fail(state, ret, "the new program failed: %s", line);
}

static int offer_send(struct service *service, int channel)
{
    struct handover offer = { 0 };
    AUTO_FREE char *contacts = contacts_format(service);

    offer_transfer_head(&offer, &service->text, &contacts);
    free(offer_transfer_graph(&offer, service->graph));
    const int ret = offer.error ?: channel_send_state(channel, &offer);
    handover_fini(&offer);
    return ret ?: channel_expect(channel, MESSAGE_READY, READY_LIMIT_S);
}

static int service_check(struct service *service, struct handover *state)
{
    if (!may_change_process(service->args))
        handover_fail(state, -EOPNOTSUPP,
                      "it runs with --no-daemon, --pid-file or --socket-file, "
                      "and its supervisor would miss the process");
    handover_has(state, successor_words);
    HOLD(&service->mutex);
    if (service->must_stop)
        handover_fail(state, -ESHUTDOWN, "it is being unmounted");
    else
        handover_check(state, service->graph);
    return state->error;
}

/* Its connections stay open meanwhile, because bricks keep a closed one's locks only briefly. It
 * must not clean up: that would close the files and release the locks. */
[[noreturn]] static void leave(struct service *service, const struct successor *next,
                               struct handover *state)
{
    log_info("fuse", 0, "handing %s over to process %d", service->args->mount_point, next->pid);
    fuse_handover_leave(service->fuse, state);
    log_fix_level(LOG_CRITICAL);                     /* the bricks are about to disconnect it */
    (void)channel_send(next->channel, MESSAGE_LEFT); /* the successor may not have waited */
    const int ret = channel_expect(next->channel, MESSAGE_SERVING, SERVING_LIMIT_S);
    if (ret == 0)
        guard_dismiss();
    else /* the guard of whichever process is the owner goes on from here */
        log_critical("fuse", ret, "process %d has not begun to serve", next->pid);
    log_flush(true);
    _exit(ret < 0);
}

static int hand_over(struct service *service, struct successor *next, struct handover *state)
{
    int ret = successor_start(next);

    if (ret < 0)
        return handover_fail(state, ret, "cannot start %s: %s", successor_words[0], strerror(-ret));
    ret = offer_send(service, next->channel);
    if (ret == 0)
        ret = fuse_handover_prepare(service->fuse, state);
    if (ret == 0)
        ret = fuse_handover_pause(service->fuse, state);
    if (ret < 0)
        return ret;
    ret = channel_send_state(next->channel, state);
    if (ret == 0)
        ret = channel_expect(next->channel, MESSAGE_LOADED, LOAD_LIMIT_S);
    if (ret == 0)
        ret = service_check(service, state) ?: channel_send(next->channel, MESSAGE_COMMIT);
    if (ret == 0)
        leave(service, next, state);
    fuse_handover_resume(service->fuse, state);
    return ret;
}

void predecessor_run(void *arg, struct handover *state)
{
    struct service *service = arg;
    struct successor next = { .channel = -1, .output = -1 };

    FLOCK(&service->work); /* the graph stays as it is */
    if (service_check(service, state) < 0)
        return;
    const int ret = hand_over(service, &next, state);
    AUTO_FD channel = next.channel;
    AUTO_FD output = next.output;
    hop(pool_default(), successor_end, &next);
    if (!state->error)
        successor_blame(&next, state, ret);
}
