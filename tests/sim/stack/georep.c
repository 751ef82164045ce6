/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep.h"

#include <sys/stat.h>

#include "brick/own_files.h"
#include "disks.h"
#include "georep/files.h"
#include "georep/primary/sync.h"
#include "georep/secondary/agent.h"
#include "survey.h"

enum {
    PORT = 2222,
    ROUND_MS = 700,
    CATCH_UP_S = 400,
    POLL_NS = 100000,
    PAGE_BYTES = 4096,
};

static const gfid_t primary_id = { { 1 } };
static struct graph *primary, *secondary;
static struct sync session;
static struct link worker_link;
static json_t *saved;
static struct map had, lost; /* gfids on the secondary */
static int64_t allows_deletes_s;
static bool is_connected, is_settled, is_over, has_ended;

static int64_t grant_give(void *arg)
{
    (void)arg;
    return 1;
}

static void secondary_open(void)
{
    const struct graph_config config = { .id = MANAGER };
    char path[PATH_MAX], text[2 * PATH_MAX], error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;

    snprintf(path, sizeof(path), "%s/mortar/secondary", disk_work_path(MANAGER));
    must(env_mkdirat(AT_FDCWD, path, 0755), "make the secondary");
    snprintf(text, sizeof(text),
             "volume copy\n type storage/posix\n option directory %s\n option reserve 0\n"
             " option health-check-interval 0\nend-volume\n",
             path);
    must(volfile_parse(text, strlen(text), error, &volfile), "parse the secondary's volfile");
    must(graph_new(volfile, &config, &secondary), "build the secondary");
    must(graph_init(secondary) ?: graph_start(secondary), "start the secondary");
}

static void agent_serve(void *arg)
{
    const int fd = must(env_accept(*(int *)arg, &(struct env_address){ 0 }), "accept the worker");
    AUTO_FREE struct agent *agent = calloc(1, sizeof(*agent));
    struct link link;

    link_init(&link, fd, fd);
    agent->graph = secondary;
    agent->link = &link;
    agent->primary = primary_id;
    agent->grant = grant_give;
    agent_run(agent);
    link_fini(&link);
    env_close(fd);
}

static void losses_note(void)
{
    struct map entries, has = map_of(0);
    const struct surveyed *row;
    void *gfid;

    must(survey_take(secondary, &entries), "read the secondary");
    map_each(&entries, row)
        map_put(&has, &row->stat.gfid, sizeof(gfid_t));
    map_each(&had, gfid)
        if (!map_get(&has, map_key(&had, gfid), sizeof(gfid_t)))
            map_put(&lost, map_key(&had, gfid), sizeof(gfid_t));
    map_clear(&entries, NULL);
    map_clear(&had, NULL);
    had = has;
}

static void rounds_run(void)
{
    int ret = sync_connect(&session);

    while (ret >= 0 && !is_over) {
        session.settings.allows_deletes_s = allows_deletes_s;
        ret = sync_round(&session);
        tell("GEOREP: round: %d, phase %d, %zu failures %s", ret, session.phase,
             session.failures.count, session.why);
        if (ret > 0)
            saved = sync_save(&session);
        if (ret >= 0 && session.has_worked)
            losses_note();
        sleep_ms(ROUND_MS);
    }
}

/* Half of the new links belong to a new worker, which has only what was saved. */
static void session_run(void *arg)
{
    char host[SIM_ADDRESS_SIZE];
    struct env_address address;
    struct fgroup agents;

    (void)arg;
    secondary_open();
    must(env_resolve(sim_address(MANAGER, host), PORT, AF_INET, &address, 1), "find the agent");
    int listener = must(env_listen(&address, 1), "listen");
    fgroup_init(&agents, 0);
    for (bool is_new = true; !is_over; is_new = chance(2)) {
        if (is_new) {
            session = (struct sync){ .graph = primary, .link = &worker_link, .volume = primary_id };
            sync_init(&session, saved);
        }
        must(fgroup_start(&agents, "agent", agent_serve, &listener), "start the agent");
        const int fd = must(env_connect(&address, NULL, 0), "reach the agent");
        link_init(&worker_link, fd, fd);
        is_connected = must(link_start(&worker_link), "start the link") == 0;
        rounds_run();
        is_connected = false;
        env_shutdown(fd);
        link_fini(&worker_link);
        env_close(fd);
        fgroup_wait(&agents, NULL, NULL);
    }
    has_ended = true;
}

static void link_cut(void *arg)
{
    (void)arg;
    if (is_connected)
        env_shutdown(worker_link.in);
}

void georep_operate(struct app *app)
{
    static bool has_begun;

    (void)app;
    if (!has_begun) {
        has_begun = true;
        primary = survey_graph(false);
        must(sim_start(MANAGER, "georep", session_run, NULL), "start geo-replication");
    } else if (!is_settled && chance(4) == 0) {
        host_call(MANAGER, link_cut, NULL);
    }
}

/* held: the gfids of the files whose contents are kept back. */
static void arrivals_check(const struct map *here, const struct map *there, const struct map *held)
{
    const struct surveyed *row;

    map_each(here, row) {
        const struct tree_entry *entry = map_key(here, row);
        const struct surveyed *twin = map_get(there, entry, tree_entry_bytes(entry));
        if (!twin || !gfid_equal(&twin->stat.gfid, &row->stat.gfid))
            wrong("the secondary lacks %s", entry->name);
        if ((twin->digest != row->digest || twin->stat.uid != row->stat.uid) &&
            !map_get(held, &row->stat.gfid, sizeof(gfid_t)))
            wrong("the secondary's %s differs", entry->name);
        if (map_get(&lost, &row->stat.gfid, sizeof(gfid_t)))
            wrong("the secondary had deleted %s", entry->name);
    }
}

static void volumes_compare(void *arg)
{
    const struct map none = map_of(0);
    struct map here, there;
    const struct surveyed *row;

    (void)arg;
    must(survey_take(primary, &here), "read the volume");
    must(survey_take(secondary, &there), "read the secondary");
    arrivals_check(&here, &there, &none);
    map_each(&there, row) {
        const struct tree_entry *entry = map_key(&there, row);
        if (!map_get(&here, entry, tree_entry_bytes(entry)))
            wrong("the secondary still has %s", entry->name);
    }
}

/* Whether a copy of that file would cut the secondary's, or put a page of zeros over its data. */
static bool would_erase(const gfid_t *gfid)
{
    AUTO(fd) here = geo_file_of(primary, gfid);
    AUTO(fd) there = geo_file_of(secondary, gfid);
    AUTO_FREE char *ours = malloc(PAGE_BYTES);
    AUTO_FREE char *theirs = malloc(PAGE_BYTES);

    for (uint64_t at = 0;; at += PAGE_BYTES) {
        const int kept = geo_file_read(there, secondary, at, theirs, PAGE_BYTES);
        if (kept <= 0)
            return false;
        const int left = geo_file_read(here, primary, at, ours, PAGE_BYTES);
        if (left < 0)
            return false;
        if (left < kept || (is_zeros(ours, (size_t)kept) && !is_zeros(theirs, (size_t)kept)))
            return true;
    }
}

/* A hold lists the sharded files of which the secondary may have the only whole copy. All else must
 * have arrived, as it has at a checkpoint. */
static void failures_excuse(void *ret_are_excused)
{
    const struct failure *failure;
    struct map gfids = map_of(0), here, there;
    bool are_excused = tree_is_sharded(primary);
    void *gfid;

    map_each(&session.failures, failure) {
        const struct tree_entry *entry = map_key(&session.failures, failure);
        are_excused &= failure->error == -EPERM && !*entry->name;
        map_put(&gfids, &entry->parent, sizeof(gfid_t));
    }
    map_each(&gfids, gfid)
        are_excused = are_excused && would_erase(map_key(&gfids, gfid));
    if (are_excused) {
        tell("GEOREP: %zu files are held", gfids.count);
        must(survey_take(primary, &here), "read the volume");
        must(survey_take(secondary, &there), "read the secondary");
        arrivals_check(&here, &there, &gfids);
    }
    map_clear(&gfids, NULL);
    *(bool *)ret_are_excused = are_excused;
}

static void clock_read(void *ret_s)
{
    *(int64_t *)ret_s = env_wallclock().tv_sec;
}

void georep_await_checkpoint(void)
{
    int64_t checkpoint_s;
    bool is_excused = false;

    host_call(MANAGER, clock_read, &checkpoint_s); /* the worker's clock may be wrong */
    for (unsigned i = 0; session.clean_s <= checkpoint_s; i++) {
        if (i == CATCH_UP_S && session.holds_deletes && !allows_deletes_s &&
            session.synced_s > checkpoint_s)
            host_call(MANAGER, failures_excuse, &is_excused);
        if (is_excused)
            return;
        if (i == CATCH_UP_S)
            wrong("geo-replication does not catch up: %zu failures", session.failures.count);
        sleep_ms(1000);
    }
}

static int name_count(const char *name, void *count)
{
    (void)name;
    ++*(unsigned *)count;
    return 0;
}

void georep_await_staged(unsigned count)
{
    const uint64_t until_ns = env_now_ns() + NS_PER_MS * 2 * ROUND_MS;
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/mortar/secondary/" GEO_STAGING_NAME, disk_work_path(MANAGER));
    for (unsigned found = 0; found < count; env_sleep(POLL_NS)) {
        AUTO_FD dir = env_openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
        found = 0;
        if (dir >= 0)
            must(dir_names_each(dir, name_count, &found), "list the staging directory");
        if (env_now_ns() > until_ns)
            wrong("the secondary stages nothing");
    }
}

void georep_check(struct app *app)
{
    (void)app;
    if (!primary)
        return;
    is_settled = true;
    survey_graph(true);
    georep_await_checkpoint();
    if (session.holds_deletes) {
        tell("GEOREP: releasing the held deletes");
        allows_deletes_s = env_wallclock().tv_sec;
        georep_await_checkpoint();
    }
    is_over = true;
    while (!has_ended)
        sleep_ms(100);
    host_call(MANAGER, volumes_compare, NULL);
}
