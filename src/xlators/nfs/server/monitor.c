/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/monitor.h"

#include <limits.h>
#include <xxhash.h>

#include "core/env.h"
#include "core/env_udp.h"
#include "xlators/nfs/server/callout.h"
#include "xlators/nfs/server/floating.h"

enum {
    NSM_PROGRAM = 100024,
    NSM_VERSION = 1,
    NSM_MONITOR = 2,
    NSM_UNMONITOR = 3,
    NSM_NOTIFY = 6
};
enum {
    HOSTS_MAX = 4096,
    NEXT_RECLAIM_S = 3,
    GRACE_MAX_S = 300,
    ADDRESS_WAIT_S = 60, /* for a floating address to come up */
    NOTICE_VALID_S = 40, /* the address may move away and back unnoticed */
    RETRY_GAP_S = 10,    /* Linux retries after 5 s */
    TAKEOVER_NOTICES = 8,
    TAKEOVER_PAUSE_MS = 250,
    IDLE_S = 60,
    MONITOR_RETRY_S = 30
};

struct nfs_host {
    LIST_ENTRY(nfs_host) link;
    struct nfs_monitor *monitor;
    _Atomic unsigned users;
    uint64_t used_ns, monitor_at_ns; /* the latter is UINT64_MAX once rpc.statd monitors it */
    char address[INET6_ADDRSTRLEN], local_address[INET6_ADDRSTRLEN];
    char line[2 * INET6_ADDRSTRLEN]; /* in the file */
    _Atomic bool is_notifying, has_moved;
    _Atomic uint64_t notified_ns; /* or the time of a later reclaim; 0: not lately */
    _Atomic uint64_t failing_since_ns, seen_ns;
};

/* A client that had locks before the restart. */
struct returner {
    char address[INET6_ADDRSTRLEN];
    _Atomic unsigned busy; /* notices and reclaims in progress */
    _Atomic uint64_t quiet_at_ns;
};

struct nfs_monitor {
    struct nfs_server *server;
    uint64_t started_ns;
    _Atomic uint64_t grace_until_ns;
    _Atomic unsigned reclaims;  /* whose clients wait for the reply */
    struct returner *returners; /* the array is fixed once the server has started */
    unsigned returner_count;
    struct fmutex mutex;
    struct line_file file, refusals;
    LIST_HEAD(, nfs_host) hosts;
    unsigned count;
};

static struct nfs_host *host_add(struct nfs_monitor *monitor, const char *address,
                                 const char *local_address)
{
    struct nfs_host *host = monitor->count < HOSTS_MAX ? calloc(1, sizeof(*host)) : NULL;
    if (!host)
        return NULL;
    host->monitor = monitor;
    host->used_ns = env_now_ns();
    snprintf(host->address, sizeof(host->address), "%s", address);
    snprintf(host->local_address, sizeof(host->local_address), "%s", local_address);
    snprintf(host->line, sizeof(host->line), "%s%s%s", address, *local_address ? " " : "",
             local_address);
    LIST_INSERT_HEAD(&monitor->hosts, host, link);
    monitor->count++;
    return host;
}

static struct nfs_host *host_find_locked(const struct nfs_monitor *monitor, const char *address,
                                         const char *local_address)
{
    struct nfs_host *host;

    LIST_FOREACH(host, &monitor->hosts, link)
    if (strcmp(host->address, address) == 0 && strcmp(host->local_address, local_address) == 0)
        break;
    return host;
}

/* --- when the server restarts ----------------------------------------------------------------- */

static struct returner *returner_find(const struct nfs_monitor *monitor, const char *address)
{
    for (unsigned i = 0; i < monitor->returner_count; i++)
        if (strcmp(monitor->returners[i].address, address) == 0)
            return &monitor->returners[i];
    return NULL;
}

static void returner_begin(struct nfs_monitor *monitor, const char *address)
{
    struct returner *returner = returner_find(monitor, address);

    if (returner)
        returner->busy++;
}

static void returner_end(struct nfs_monitor *monitor, const char *address)
{
    struct returner *returner = returner_find(monitor, address);

    if (!returner)
        return;
    returner->quiet_at_ns = env_now_ns() + NEXT_RECLAIM_S * NS_PER_S;
    returner->busy--;
}

/* Each is busy until host_notify has ended. */
static int returners_list(struct nfs_monitor *monitor)
{
    const struct nfs_host *host;

    monitor->returners = calloc(monitor->count + 1, sizeof(*monitor->returners));
    if (!monitor->returners)
        return -ENOMEM;
    LIST_FOREACH(host, &monitor->hosts, link)
    {
        if (!returner_find(monitor, host->address))
            memcpy(monitor->returners[monitor->returner_count++].address, host->address,
                   sizeof(host->address));
        returner_begin(monitor, host->address);
    }
    return 0;
}

bool nfs_monitor_expects_reclaims(const struct nfs_monitor *monitor, const struct env_address *peer)
{
    char address[INET6_ADDRSTRLEN];

    if (monitor->returner_count == 0 || !nfs_monitor_in_grace(monitor))
        return false;
    address_host(peer, address);
    const struct returner *returner = returner_find(monitor, address);
    return returner && (returner->busy > 0 || env_now_ns() < returner->quiet_at_ns);
}

static void host_load(const char *line, void *arg)
{
    struct nfs_monitor *monitor = arg;
    char address[INET6_ADDRSTRLEN] = "", local_address[INET6_ADDRSTRLEN] = "";

    if (sscanf(line, "%45s %45s", address, local_address) > 0 &&
        host_add(monitor, address, local_address))
        monitor->grace_until_ns = env_now_ns() + NFS_GRACE_S * NS_PER_S;
}

struct nfs_monitor *nfs_monitor_new(struct nfs_server *server)
{
    struct nfs_monitor *monitor = calloc(1, sizeof(*monitor));
    char path[PATH_MAX];

    if (!monitor)
        return NULL;
    monitor->server = server;
    monitor->started_ns = env_now_ns();
    fmutex_init(&monitor->mutex);
    line_file_init(&monitor->file);
    snprintf(path, sizeof(path), "%s/lock-clients", server->work_dir);
    line_file_open(&monitor->file, path);
    line_file_init(&monitor->refusals);
    snprintf(path, sizeof(path), "%s/refused-reclaims", server->work_dir);
    line_file_open(&monitor->refusals, path);
    line_file_each(&monitor->file, host_load, monitor);
    if (returners_list(monitor) == 0)
        return monitor;
    nfs_monitor_free(monitor);
    return NULL;
}

void nfs_monitor_free(struct nfs_monitor *monitor)
{
    if (!monitor)
        return;
    for (struct nfs_host *host = LIST_FIRST(&monitor->hosts), *next; host; host = next) {
        next = LIST_NEXT(host, link);
        assert(host->users == 0);
        free(host);
    }
    line_file_fini(&monitor->file);
    line_file_fini(&monitor->refusals);
    fmutex_fini(&monitor->mutex);
    free(monitor->returners);
    free(monitor);
}

bool nfs_monitor_in_grace(const struct nfs_monitor *monitor)
{
    const uint64_t now_ns = env_now_ns();

    return (monitor->reclaims > 0 || now_ns < monitor->grace_until_ns) &&
           now_ns < monitor->started_ns + GRACE_MAX_S * NS_PER_S;
}

static void grace_extend(struct nfs_monitor *monitor, unsigned seconds)
{
    const uint64_t wanted_ns = env_now_ns() + seconds * NS_PER_S;
    uint64_t until_ns = monitor->grace_until_ns;

    while (until_ns < wanted_ns &&
           !atomic_compare_exchange_weak(&monitor->grace_until_ns, &until_ns, wanted_ns))
        ;
}

void nfs_monitor_reclaim_begin(struct nfs_monitor *monitor, const char *address)
{
    returner_begin(monitor, address);
    monitor->reclaims++;
}

void nfs_monitor_reclaim_end(struct nfs_monitor *monitor, const char *address)
{
    returner_end(monitor, address);
    grace_extend(monitor, NEXT_RECLAIM_S);
    monitor->reclaims--;
}

/* Linux ignores a notice that has the state of the one before, whichever server sent that. */
static uint32_t state_new(void)
{
    uint32_t state;

    env_random(&state, sizeof(state));
    return state % INT32_MAX | 1;
}

static int notice_send(struct nfs_host *host, uint32_t state)
{
    char name[HOST_NAME_MAX + 1] = "";

    gethostname(name, sizeof(name) - 1);
    const nsm_change change = { { OPAQUE(name, strlen(name)) }, state };
    const struct nfs_callout call = {
        .host = host->address,
        .source = host->local_address,
        .program = NSM_PROGRAM,
        .version = NSM_VERSION,
        .procedure = NSM_NOTIFY,
        .args_codec = CODEC(nsm_change),
        .args = &change,
    };
    /* A client gives up the locks that it cannot reclaim, and would not name them again. */
    int ret = host->monitor->server->has_nlm ? nfs_callout(&call) : -EOPNOTSUPP;

    if (ret == 0)
        host->notified_ns = host->seen_ns = env_now_ns();
    if (ret == 0 || !host->failing_since_ns)
        host->failing_since_ns = ret == 0 ? 0 : env_now_ns();
    return ret;
}

static int notify_try(struct nfs_host *host, uint32_t state)
{
    struct nfs_monitor *monitor = host->monitor;
    int ret = notice_send(host, state);

    if (ret == 0 ||
        (ret == -EADDRNOTAVAIL && env_now_ns() < monitor->started_ns + ADDRESS_WAIT_S * NS_PER_S))
        grace_extend(monitor, NEXT_RECLAIM_S);
    return ret;
}

static void host_notify(void *arg)
{
    struct nfs_host *host = arg;
    struct nfs_monitor *monitor = host->monitor;
    const uint32_t state = state_new();
    int ret;

    do
        ret = notify_try(host, state);
    while (ret < 0 && nfs_monitor_in_grace(monitor) && nfs_server_pause(monitor->server, NS_PER_S));
    if (ret < 0)
        log_warn(monitor->server->xl, ret,
                 "cannot reach rpc.statd on %s from %s: it cannot reclaim its locks", host->address,
                 host->local_address[0] ? host->local_address : "this host");
    host->is_notifying = false;
    returner_end(monitor, host->address);
    nfs_monitor_release(host);
}

void nfs_monitor_announce(struct nfs_monitor *monitor)
{
    struct nfs_host *host;

    if (!monitor->grace_until_ns)
        return;
    log_info(monitor->server->xl, 0, "clients have %d s to reclaim their locks", NFS_GRACE_S);
    FLOCK(&monitor->mutex);
    LIST_FOREACH(host, &monitor->hosts, link)
    {
        host->users++;
        host->is_notifying = true;
        if (fgroup_start(&monitor->server->fibers, "nfs-notify", host_notify, host) < 0)
            host_notify(host);
    }
}

/* --- when an address moves -------------------------------------------------------------------- */

static bool is_elsewhere(const char *address)
{
    struct env_address own, peer;

    if (!*address || env_resolve(address, 0, AF_UNSPEC, &own, 1) <= 0 ||
        env_resolve(address, NLM_PORT, AF_UNSPEC, &peer, 1) <= 0)
        return false;
    AUTO_FD fd = env_udp_connect(&peer, &own); /* sends nothing */
    return fd == -EADDRNOTAVAIL || fd == -ENETUNREACH;
}

static void host_recall(void *arg)
{
    struct nfs_host *host = arg;

    if (notice_send(host, state_new()) == 0)
        log_info(host->monitor->server->xl, 0, "%s is asked to reclaim its locks on %s",
                 host->address, host->local_address);
    host->is_notifying = false;
    nfs_monitor_release(host);
}

static void recall_start(struct nfs_host *host)
{
    if (atomic_exchange(&host->is_notifying, true))
        return;
    host->notified_ns = 0;
    host->users++;
    if (fgroup_start(&host->monitor->server->fibers, "nfs-notify", host_recall, host) < 0)
        host_recall(host);
}

/* That a client reclaims nothing counts only while we hear from it: it may have been cut off. */
static int host_judge(struct nfs_host *host)
{
    const uint64_t notified_ns = host->notified_ns, failing_since_ns = host->failing_since_ns;
    const uint64_t now_ns = env_now_ns(), grace_ns = NFS_GRACE_S * NS_PER_S;
    const bool was_away = now_ns > atomic_exchange(&host->seen_ns, now_ns) + RETRY_GAP_S * NS_PER_S;

    if (!notified_ns || was_away || now_ns > notified_ns + NOTICE_VALID_S * NS_PER_S) {
        recall_start(host);
        return failing_since_ns && now_ns > failing_since_ns + grace_ns ? -EIO : -EAGAIN;
    }
    if (now_ns < notified_ns + grace_ns)
        return -EAGAIN;
    /* The notice for a mount on this host reaches us, not its lock manager. */
    return is_elsewhere(host->address) ? 0 : -EIO;
}

int nfs_monitor_recall(struct nfs_monitor *monitor, const char *address, const char *local_address)
{
    struct nfs_host *host = nfs_monitor_watch(monitor, address, local_address);
    int ret = host ? host_judge(host) : -EAGAIN;

    nfs_monitor_release(host);
    return ret;
}

struct takeover {
    struct nfs_monitor *monitor;
    char address[INET6_ADDRSTRLEN], local_address[INET6_ADDRSTRLEN];
};

static void takeover_run(void *arg)
{
    AUTO_FREE struct takeover *takeover = arg;
    struct nfs_monitor *monitor = takeover->monitor;
    struct nfs_host *host = nfs_monitor_watch(monitor, takeover->address, takeover->local_address);

    if (!host)
        return;
    host->has_moved = false;
    for (unsigned i = 0; i < TAKEOVER_NOTICES; i++) {
        recall_start(host);
        while (host->is_notifying)
            env_sleep(TAKEOVER_PAUSE_MS * NS_PER_MS);
        if (host->notified_ns || monitor->server->is_stopping)
            break;
    }
    nfs_monitor_release(host);
}

int nfs_monitor_take_over(struct nfs_monitor *monitor, const char *address,
                          const char *local_address)
{
    struct takeover *takeover = malloc(sizeof(*takeover));

    if (!takeover)
        return -ENOMEM;
    takeover->monitor = monitor;
    snprintf(takeover->address, sizeof(takeover->address), "%s", address);
    snprintf(takeover->local_address, sizeof(takeover->local_address), "%s", local_address);
    const int ret = fgroup_start(&monitor->server->fibers, "nfs-takeover", takeover_run, takeover);
    if (ret < 0)
        free(takeover);
    return ret;
}

void nfs_monitor_note_reclaim(struct nfs_host *host)
{
    if (host->notified_ns)
        host->notified_ns = env_now_ns();
}

void nfs_monitor_forget_notices(struct nfs_monitor *monitor)
{
    struct nfs_host *host;
    FLOCK(&monitor->mutex);

    LIST_FOREACH(host, &monitor->hosts, link)
    host->notified_ns = 0;
}

void nfs_monitor_find_moved(struct nfs_monitor *monitor)
{
    const struct nfs_host *tested = NULL;
    struct nfs_host *host;
    FLOCK(&monitor->mutex);

    LIST_FOREACH(host, &monitor->hosts, link)
    {
        bool is_same = tested && strcmp(tested->local_address, host->local_address) == 0;
        host->has_moved = is_same ? tested->has_moved : is_elsewhere(host->local_address);
        if (host->has_moved)
            host->notified_ns = host->failing_since_ns = 0;
        tested = host;
    }
}

bool nfs_monitor_has_moved(const struct nfs_host *host)
{
    return host && host->has_moved;
}

/* --- refused reclaims ------------------------------------------------------------------------- */

struct refusal_line {
    char line[INET6_ADDRSTRLEN + UUID_TEXT_SIZE];
};

static struct refusal_line refusal_of(const char *address, const gfid_t *gfid)
{
    struct refusal_line refusal;
    char text[UUID_TEXT_SIZE];

    snprintf(refusal.line, sizeof(refusal.line), "%s %s", address, gfid_format(gfid, text));
    return refusal;
}

/* The handle may be forged, so only a client that has had locks can add to the list. */
void nfs_monitor_add_refusal(struct nfs_monitor *monitor, const char *address,
                             const char *local_address, const gfid_t *gfid)
{
    FLOCK(&monitor->mutex);

    if (host_find_locked(monitor, address, local_address))
        line_file_add(&monitor->refusals, refusal_of(address, gfid).line);
}

bool nfs_monitor_has_refusal(struct nfs_monitor *monitor, const char *address, const gfid_t *gfid)
{
    return line_file_has(&monitor->refusals, refusal_of(address, gfid).line);
}

void nfs_monitor_drop_refusal(struct nfs_monitor *monitor, const char *address, const gfid_t *gfid)
{
    line_file_remove(&monitor->refusals, refusal_of(address, gfid).line, false);
}

/* --- when a client restarts ------------------------------------------------------------------- */

void nfs_monitor_token(const char *address, char token[NSM_TOKEN_BYTES])
{
    XXH128_hash_t hash = XXH3_128bits(address, strlen(address));

    static_assert(sizeof(hash) == NSM_TOKEN_BYTES, "the hash fills the token");
    memcpy(token, &hash, sizeof(hash));
}

static int statd_call(const struct nfs_host *host, uint32_t procedure)
{
    nsm_monitor_args args = {
        .watch.host = { OPAQUE(host->address, strlen(host->address)) },
        .watch.callback_host = { OPAQUE(LOCAL_HOST, strlen(LOCAL_HOST)) },
        .watch.number = NLM_PROGRAM,
        .watch.vers = NLM_VERSION,
        .watch.procedure = NLM_REBOOT_CALLBACK,
    };
    u_int result = 0;
    const struct nfs_callout call = {
        .host = LOCAL_HOST,
        .program = NSM_PROGRAM,
        .version = NSM_VERSION,
        .procedure = procedure,
        .args_codec = procedure == NSM_MONITOR ? CODEC(nsm_monitor_args) : CODEC(nsm_watch),
        .args = &args,
        .result_codec = CODEC(u_int),
        .result = &result,
    };

    nfs_monitor_token(host->address, args.token);
    int ret = nfs_callout(&call);
    return ret == 0 && procedure == NSM_MONITOR && result != 0 ? -EREMOTEIO : ret;
}

static void host_monitor(struct nfs_host *host)
{
    int ret = statd_call(host, NSM_MONITOR);

    if (ret < 0 && host->monitor_at_ns == 0)
        log_warn(host->monitor->server->xl, ret,
                 "rpc.statd does not monitor %s (is it running?): "
                 "if that client crashes, its locks stay",
                 host->address);
    host->monitor_at_ns = ret < 0 ? env_now_ns() + MONITOR_RETRY_S * NS_PER_S : UINT64_MAX;
}

struct nfs_host *nfs_monitor_watch(struct nfs_monitor *monitor, const char *address,
                                   const char *local_address)
{
    FLOCK(&monitor->mutex);
    struct nfs_host *host = host_find_locked(monitor, address, local_address);
    const bool is_floating = nfs_floating_note_client(local_address, address, true);

    if (!host) {
        host = host_add(monitor, address, local_address);
        if (!host)
            return NULL;
        if (!is_floating) /* a restart must not wait for an address that has moved on */
            line_file_add(&monitor->file, host->line);
    }
    host->users++;
    host->used_ns = env_now_ns();
    if (host->used_ns >= host->monitor_at_ns)
        host_monitor(host);
    return host;
}

void nfs_monitor_release(struct nfs_host *host)
{
    if (host)
        host->users--;
}

/* rpc.statd has one entry for a client, however many of our addresses it uses. */
static bool is_last_of_client_locked(const struct nfs_host *host)
{
    const struct nfs_host *other;

    LIST_FOREACH(other, &host->monitor->hosts, link)
    if (other != host && strcmp(other->address, host->address) == 0)
        return false;
    return true;
}

void nfs_monitor_expire(struct nfs_monitor *monitor)
{
    FLOCK(&monitor->mutex);

    for (struct nfs_host *host = LIST_FIRST(&monitor->hosts), *next; host; host = next) {
        next = LIST_NEXT(host, link);
        /* A server that stops drops all locks, and their clients must stay in the file. */
        if (host->users > 0 || monitor->server->is_stopping || nfs_monitor_in_grace(monitor) ||
            env_now_ns() < host->used_ns + IDLE_S * NS_PER_S)
            continue;
        if (is_last_of_client_locked(host)) /* a leftover causes only a needless callback */
            (void)statd_call(host, NSM_UNMONITOR);
        line_file_remove(&monitor->file, host->line, false);
        nfs_floating_note_client(host->local_address, host->address, false);
        LIST_REMOVE(host, link);
        monitor->count--;
        free(host);
    }
}
