/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "library.h"

#include <stdlib.h>

#include "../servers.h"
#include "mgmt/process/restore_program.h"
#include "mgmt/volgen/volgen.h"
#include "restore/client.h"
#include "restore/snapshot/restore.h"
#include "volume/manager.h"

enum {
    WORDS_MAX = 16
};

void (*restore_starting)(void);
uint64_t restore_took_ns;

/* --- the library's threads; api/api.h has another struct volume ------------------------------- */

int __wrap_runtime_begin(void);
int __wrap_runtime_begin(void)
{
    return glfs_setfsuid(0) ?: glfs_setfsgid(0) ?: glfs_setfsgroups(0, NULL);
}

void __wrap_runtime_end(void);
void __wrap_runtime_end(void)
{
}

int __wrap_runtime_errand(void (*fn)(void *arg), void *arg);
int __wrap_runtime_errand(void (*fn)(void *arg), void *arg)
{
    fn(arg);
    return 0;
}

REPLACE(glfs_set_logging);
int __wrap_glfs_set_logging(glfs_t *fs, const char *path, int level)
{
    (void)fs, (void)path, (void)level;
    return 0;
}

/* --- its connection to glusterd --------------------------------------------------------------- */

struct manager {
    const char *volfile_id;
};

REPLACE(manager_new);
int __wrap_manager_new(const struct manager_config *config, struct manager **ret_manager)
{
    *ret_manager = malloc(sizeof(**ret_manager));
    assert(*ret_manager);
    (*ret_manager)->volfile_id = config->volfile_id;
    return 0;
}

REPLACE(manager_add_server);
void __wrap_manager_add_server(struct manager *manager, const char *host, uint16_t port)
{
    (void)manager, (void)host, (void)port;
}

REPLACE(manager_fetch);
int __wrap_manager_fetch(struct manager *manager, char **ret_text, size_t *ret_bytes, char *error,
                         size_t error_size)
{
    const bool is_server = sim_self() <= MANAGER;
    const int ret = volgen_by_id(is_server ? *server_config(sim_self()) : pool_config,
                                 manager->volfile_id + (*manager->volfile_id == '/'), is_server,
                                 ret_text);

    snprintf(error, error_size, "there is no volfile %s", manager->volfile_id);
    *ret_bytes = ret < 0 ? 0 : strlen(*ret_text);
    return MIN(ret, 0);
}

REPLACE(manager_was_answered);
bool __wrap_manager_was_answered(const struct manager *manager)
{
    return manager;
}

REPLACE(manager_doubt);
void __wrap_manager_doubt(struct manager *manager)
{
    (void)manager;
}

REPLACE(manager_end);
void __wrap_manager_end(struct manager *manager)
{
    (void)manager;
}

REPLACE(manager_free);
void __wrap_manager_free(struct manager *manager)
{
    free(manager);
}

/* --- programs --------------------------------------------------------------------------------- */

REPLACE(restore_program_run);
int __wrap_restore_program_run(const struct paths *paths, const json_t *words, int input,
                               int output)
{
    static char name[] = PATH_RESTORE_PROGRAM; /* from which libgfapi makes its kind */
    const uint64_t began_ns = env_now_ns();
    char *argv[WORDS_MAX];
    int argc = 0;

    (void)paths;
    assert(json_array_size(words) <= WORDS_MAX);
    for (; (size_t)argc < json_array_size(words); argc++)
        argv[argc] = (char *)json_string_value(json_array_get(words, (size_t)argc));
    assert(argc > 0 && strcmp(argv[0], PATH_RESTORE_WORD) == 0);
    program_invocation_short_name = name;
    if (restore_starting)
        restore_starting();
    const int status = snapshot_main(argc, argv, input, output);
    restore_took_ns = env_now_ns() - began_ns;
    return status;
}

struct library_call {
    void (*fn)(glfs_t *fs, void *arg);
    void *arg;
};

static void call_run(void *arg)
{
    const struct library_call *call = arg;
    glfs_t *fs = glfs_new(VOLUME);

    must(volume_connect(fs, "localhost", "0", NULL, false), "connect to the volume");
    call->fn(fs, call->arg);
    must(result_of(glfs_fini(fs)), "leave the volume");
}

void library_call(void (*fn)(glfs_t *fs, void *arg), void *arg)
{
    if (!host_call(FIRST_CLIENT, call_run, &(struct library_call){ fn, arg }))
        wrong("the client's host is down");
}
