/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/hooks.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "core/env.h"
#include "core/log.h"
#include "core/pidfd.h"
#include "core/process.h"
#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/command/shares.h"

enum {
    HOOK_WORDS_MAX = 8,      /* besides the options that were set */
    HOOK_BEFORE_LIMIT_S = 60 /* how long a command waits for one script */
};

/* One folder of scripts, and what each of them is told. */
struct hooks {
    char *folder;
    char **words; /* [0] is the script's path, when it runs */
    unsigned word_count;
    struct dirent **scripts;
    int script_count;
    uint64_t limit_ns; /* of each; 0: none */
    struct fmutex *turn; /* of those that run after a change */
};

static void hooks_free(struct hooks *hooks)
{
    if (!hooks)
        return;
    for (int i = 0; i < hooks->script_count; i++)
        free(hooks->scripts[i]);
    free(hooks->scripts);
    for (unsigned i = 1; i < hooks->word_count; i++)
        free(hooks->words[i]);
    free(hooks->words);
    free(hooks->folder);
    free(hooks);
}
AUTO_DEFINE(hooks, hooks_free)

/* --- what they are told ----------------------------------------------------------------------- */

static void word_add(struct hooks *hooks, const char *format, ...) printf_like(2, 3);
static void word_add(struct hooks *hooks, const char *format, ...)
{
    va_list args;
    char *word = NULL;

    va_start(args, format);
    if (vasprintf(&word, format, args) >= 0)
        hooks->words[hooks->word_count++] = word;
    va_end(args);
}

static unsigned volumes_started(const struct config *config)
{
    unsigned count = 0;

    for (unsigned i = 0; i < config->volume_count; i++)
        count += config->volumes[i]->status == VOLUME_STARTED;
    return count;
}

static void words_of_options(struct hooks *hooks, const json_t *pairs)
{
    size_t i;
    json_t *pair;

    word_add(hooks, "-o");
    json_array_foreach(pairs, i, pair)
    {
        const char *key = json_string_value(json_array_get(pair, 0));
        const char *value = json_string_value(json_array_get(pair, 1));
        if (key && value)
            word_add(hooks, "%s=%s", key, value);
    }
}

/* The words that scripts of the known installation look for. */
static void words_make(struct hooks *hooks, const struct change *change, bool is_after)
{
    const char *op = change->hook, *work_dir = change->glusterd->paths.work_dir;
    AUTO(config) now = pool_get(change->glusterd->pool);
    unsigned started = volumes_started(now);

    word_add(hooks, "--volname=%s", change->name);
    if (strcmp(op, "start") == 0)
        word_add(hooks, "--first=%s", started == is_after ? "yes" : "no");
    if (strcmp(op, "stop") == 0)
        word_add(hooks, "--last=%s", started == !is_after ? "yes" : "no");
    if (strcmp(op, "set") == 0)
        words_of_options(hooks, json_object_get(change->request, "pairs"));
    bool is_versioned = strcmp(op, "start") == 0 || strcmp(op, "reset") == 0 ||
                        strcmp(op, "add-brick") == 0;
    if (is_versioned) {
        word_add(hooks, "--version=1");
        word_add(hooks, "--volume-op=%s", op);
    }
    if (is_versioned || strcmp(op, "set") == 0)
        word_add(hooks, "--gd-workdir=%s", work_dir);
}

/* --- which there are -------------------------------------------------------------------------- */

static int is_script(const struct dirent *entry)
{
    return entry->d_name[0] == 'S';
}

static void scripts_find(void *arg)
{
    struct hooks *hooks = arg;
    int count = scandir(hooks->folder, &hooks->scripts, is_script, alphasort);

    hooks->script_count = MAX(count, 0);
}

/* NULL: there are none, or no memory for them. */
static struct hooks *hooks_find(const struct change *change, const char *phase)
{
    AUTO(hooks) hooks = calloc(1, sizeof(*hooks));

    if (!change->hook || !hooks ||
        asprintf(&hooks->folder, "%s/hooks/1/%s/%s", change->glusterd->paths.work_dir, change->hook,
                 phase) < 0)
        return NULL;
    hop(pool_default(), scripts_find, hooks);
    size_t options = json_array_size(json_object_get(change->request, "pairs"));
    hooks->words = calloc(HOOK_WORDS_MAX + options + 1, sizeof(hooks->words[0]));
    hooks->word_count = 1;
    return hooks->words && hooks->script_count > 0 ? TAKE(hooks) : NULL;
}

/* --- running them ----------------------------------------------------------------------------- */

static void script_run(const struct hooks *hooks, const char *path)
{
    const struct process_program program = { .words = hooks->words, .output = -1 };
    int status = 0;
    pid_t pid;
    int ret = process_spawn(&program, &pid);

    if (ret == -ENOENT && env_fstatat(AT_FDCWD, path, &(struct stat){ 0 }, 0) == 0) {
        log_warn("hooks", 0,
                 "cannot run %s: its first line names no existing interpreter, or ends in CRLF",
                 path);
        return;
    }
    if (ret < 0) {
        if (ret != -EACCES) /* not executable: switched off */
            log_warn("hooks", ret, "cannot run %s", path);
        return;
    }
    AUTO_FD watch = pidfd_open(pid, 0); /* readable when it has ended */
    ret = env_poll(watch, POLLIN, hooks->limit_ns ? env_now_ns() + hooks->limit_ns : 0);
    if (ret == -ETIMEDOUT) {
        log_warn("hooks", 0, "killing %s: it has delayed a command for over %d seconds",
                 path, HOOK_BEFORE_LIMIT_S);
        kill(pid, SIGKILL);
        ret = env_poll(watch, POLLIN, 0);
    }
    if (waitpid(pid, &status, ret < 0 ? WNOHANG : 0) > 0 && status != 0)
        log_warn("hooks", 0, "%s exited with status %d", path,
                 WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

static void hooks_run(struct hooks *hooks)
{
    for (int i = 0; i < hooks->script_count; i++) {
        AUTO_FREE char *path = NULL;
        if (asprintf(&path, "%s/%s", hooks->folder, hooks->scripts[i]->d_name) < 0)
            return;
        hooks->words[0] = path;
        script_run(hooks, path);
    }
}

static void before_run(const struct change *change)
{
    AUTO(hooks) hooks = hooks_find(change, "pre");

    if (!hooks)
        return;
    hooks->limit_ns = HOOK_BEFORE_LIMIT_S * NS_PER_S;
    words_make(hooks, change, false);
    hooks_run(hooks);
}

/* In the order of the changes, one after the other: scripts edit files that they share. */
static void hooks_fiber(void *arg)
{
    AUTO(hooks) hooks = arg;
    FLOCK(hooks->turn);
    hooks_run(hooks);
}

static void after_start(const struct change *change)
{
    struct hooks *hooks = hooks_find(change, "post");

    if (!hooks)
        return;
    words_make(hooks, change, true);
    hooks->turn = &change->glusterd->hooking;
    int ret = fiber_start("hooks", hooks_fiber, hooks);
    if (ret < 0) {
        log_warn("hooks", ret, "cannot run the hook scripts of %s", hooks->folder);
        hooks_free(hooks);
    }
}

void hooks_follow(struct glusterd *glusterd, const struct config *before, const struct config *now)
{
    for (unsigned i = 0; i < now->volume_count; i++) {
        const struct volume *volume = now->volumes[i];
        const struct change join = { .glusterd = glusterd, .name = volume->name, .hook = "join" };
        if (volume->status == VOLUME_STARTED && !config_volume(before, volume->name))
            after_start(&join);
    }
    for (unsigned i = 0; i < before->volume_count; i++) {
        const struct volume *old = before->volumes[i];
        const struct change share = { .glusterd = glusterd, .name = old->name, .hook = "share" };
        if (samba_share_differs(old, config_volume(now, old->name)))
            after_start(&share);
    }
}

/* --- on every server -------------------------------------------------------------------------- */

json_t *hooks_run_here(const json_t *request, void *arg)
{
    const char *phase = command_text(request, "phase", "");
    CHANGE change = change_of(arg, json_object_get(request, "request"),
                              command_text(request, "hook", NULL));
    AUTO(hooks) found = NULL;

    if (strcmp(phase, "pre") == 0)
        before_run(&change);
    else if (strcmp(phase, "post") == 0)
        after_start(&change);
    else
        found = hooks_find(&change, "pre");
    return json_pack("{s:i, s:b}", "ret", 0, "found", found != NULL);
}

static json_t *hooks_call(const struct change *change, const char *phase)
{
    if (!change->hook)
        return NULL;
    json_t *request = json_pack("{s:s, s:s, s:s, s:O}", "command", "hooks-run", "phase", phase,
                                "hook", change->hook, "request", change->request);
    return servers_call(change->glusterd, NULL, request,
                        env_now_ns() + HOOK_BEFORE_LIMIT_S * NS_PER_S);
}

bool hooks_wait_before(const struct change *change)
{
    json_auto_t *replies = hooks_call(change, "find");

    for (size_t i = 0; i < json_array_size(replies); i++)
        if (command_truth(json_array_get(replies, i), "found"))
            return true;
    return false;
}

void hooks_before(const struct change *change)
{
    json_decref(hooks_call(change, "pre"));
}

void hooks_after(const struct change *change)
{
    json_decref(hooks_call(change, "post"));
}
