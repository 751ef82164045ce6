/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps: one outgoing connection to each peer, with a fiber that greets it every second; and one
 *        fiber for the pool's periodic work. A server without peers has no timer. */
#include "mgmt/pool/peers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/pool/peer_key.h"
#include "mgmt/pool/peer_parts.h"

enum {
    ROUND_MS = 1000,
    REFRESH_LIMIT_S = 5,
    REDIRECT_S = 180,
    LAG_S = 10,
    SENT_UNANSWERED_MAX = 64
};

/* Since then, one side of a link has lacked the change `index`, which the other side has. */
struct lag {
    uint64_t index, since_ns;
};

struct peer_link {
    LIST_ENTRY(peer_link) entry;
    struct peers *peers;
    gfid_t node;
    struct rpc_client *client;
    enum peer_state state;
    struct peer_hello hello;
    unsigned calls;          /* in progress */
    uint64_t round_began_ns; /* of the latest round that has ended */
    bool is_unresponsive;    /* that round got no reply, not even a refusal */
    bool is_due, is_ending;
    bool is_transferring;  /* a large request is on its way */
    json_t *large_message; /* of the log, if that is the request */
    struct lag their_lag, our_lag;
    char redirect[MEMBER_NAME_SIZE]; /* tried before the member's names, until: */
    uint64_t redirect_until_ns;
};

static void peers_wake(struct peers *peers)
{
    HOLD(&peers->mutex);
    fcond_wake_all(&peers->changed);
}

/* Returns false at until_ns (0: never). */
static bool peers_wait(struct peers *peers, uint64_t until_ns)
{
    HOLD(&peers->mutex);

    if (until_ns)
        return fcond_wait_until(&peers->changed, &peers->mutex, "peers", until_ns) == 0;
    fcond_wait(&peers->changed, &peers->mutex, "peers");
    return true;
}

static struct peer_link *link_find(struct peers *peers, const gfid_t *node)
{
    struct peer_link *link;

    LIST_FOREACH(link, &peers->links, entry)
    if (gfid_equal(&link->node, node))
        break;
    return link;
}

/* --- one peer --------------------------------------------------------------------------------- */

/* Until the pool is formed there are no keys: a peer is whoever answers at its address. */
static bool is_authentic(const struct config *config, const struct peer_link *link)
{
    const struct member *member = members_find(&config->members, &link->node);

    return member && gfid_equal(&link->hello.node, &link->node) &&
           (members_are_unformed(&config->members) || strcmp(member->key, link->hello.key) == 0);
}

static enum peer_state state_of_hello(const struct config *config, const struct peer_hello *hello)
{
    switch (epoch_compare(&config->members.epoch, config->index, &hello->epoch, hello->index)) {
    case EPOCH_SAME:
        return hello->accepts_us ? PEER_UP : PEER_REJECTED;
    case EPOCH_DIVERGED:
        return PEER_DIVERGED;
    case EPOCH_FOREIGN:
        if (hello->accepts_us || (hello->lists_us && hello->epoch.number == 0))
            return PEER_JOINING;
        return hello->is_joinable && config->members.epoch.number ? PEER_JOINING : PEER_REJECTED;
    default:
        return PEER_JOINING;
    }
}

static int link_connect(struct peer_link *link)
{
    AUTO(config) config = pool_get(link->peers->glusterd->pool);
    const struct member *member = members_find(&config->members, &link->node);
    int ret = -ENOENT;

    if (link->state != PEER_GLUSTERFS)
        link->state = PEER_DOWN; /* nothing is sent before the new connection's key is checked */
    rpc_client_disconnect_wait(link->client);
    AUTO_FREE char *redirect = env_now_ns() < link->redirect_until_ns ? strdup(link->redirect)
                                                                      : NULL;
    if (redirect && peer_connect(link->peers, link->client, redirect) == 0)
        return 0;
    for (unsigned i = 0; member && i < member->name_count; i++) {
        ret = peer_connect(link->peers, link->client, member->names[i]);
        if (ret == 0 || ret == -EPROTONOSUPPORT)
            break;
    }
    return ret;
}

/* Returns whether the peer was sent our epoch, so that its state may have changed. */
static bool link_greet(struct peer_link *link)
{
    /* Another member may have taken over the address, until `pool rename` puts that right. */
    const bool is_misdirected = link->state == PEER_REJECTED && link->hello.accepts_us &&
                                !gfid_equal(&link->hello.node, &link->node);
    int ret = rpc_client_is_connected(link->client) && !is_misdirected ? 0 : link_connect(link);

    if (ret == 0)
        ret = peer_greet(link->peers, link->client, false, &link->hello);
    link->is_unresponsive = ret < 0 && ret != -ECONNREFUSED && ret != -EPROTONOSUPPORT;
    if (ret < 0) {
        link->state = ret == -EPROTONOSUPPORT ? PEER_GLUSTERFS : PEER_DOWN;
        rpc_client_disconnect_wait(link->client);
        return false;
    }
    AUTO(config) config = pool_get(link->peers->glusterd->pool);
    if (peer_hello_is_too_old(&link->hello) && is_authentic(config, link)) {
        link->state = PEER_TOO_OLD;
        return false;
    }
    link->state = is_authentic(config, link) ? state_of_hello(config, &link->hello) : PEER_REJECTED;
    return is_authentic(config, link) && peer_epoch_reconcile(link->peers, &link->hello);
}

static void lag_update(struct lag *lag, uint64_t has, uint64_t wanted)
{
    if (has >= lag->index || has >= wanted)
        *lag = (struct lag){ wanted, env_now_ns() };
}

static bool lag_has_lasted(const struct lag *lag, uint64_t has)
{
    return has < lag->index && env_now_ns() - lag->since_ns > LAG_S * NS_PER_S;
}

static void link_compare(struct peer_link *link, const struct config *config)
{
    if (!peer_is_usable(link->state) || link->hello.epoch.number == 0 ||
        !gfid_equal(&link->hello.epoch.lineage, &config->members.epoch.lineage)) {
        link->their_lag = link->our_lag = (struct lag){ 0 };
        return;
    }
    lag_update(&link->their_lag, link->hello.index, config->index);
    lag_update(&link->our_lag, config->index, link->hello.index);
}

static void link_round(struct peer_link *link)
{
    static const char *const texts[] = {
        [PEER_DOWN] = "is disconnected",
        [PEER_GLUSTERFS] = "runs GlusterFS",
        [PEER_TOO_OLD] = (PEER_TOO_OLD_TEXT ". " PEER_UPGRADE_ADVICE),
        [PEER_REJECTED] = "is rejected: one of us has lost its log and needs a peer probe",
        [PEER_DIVERGED] = "is rejected: both sides have made changes since a pool survive",
        [PEER_JOINING] = "is joining",
        [PEER_UP] = "is connected",
    };
    const enum peer_state before = link->state;
    const uint64_t began_ns = env_now_ns();

    link->is_due = false;
    if (link_greet(link))
        link_greet(link);
    link->round_began_ns = began_ns;
    peers_wake(link->peers);
    AUTO(config) config = pool_get(link->peers->glusterd->pool);
    link_compare(link, config);
    if (!link->peers->is_ending)
        link->peers->callbacks->greeted(link->peers->glusterd, config);
    const struct member *member = members_find(&config->members, &link->node);
    if (member && link->state != before)
        log_info("pool", 0, "peer %s %s", member->names[0], texts[link->state]);
}

static void link_run(void *arg)
{
    struct peer_link *link = arg;

    while (!link->is_ending) {
        link_round(link);
        const uint64_t until_ns = env_now_ns() + ROUND_MS * NS_PER_MS;
        while (!link->is_due && !link->is_ending && peers_wait(link->peers, until_ns))
            ;
    }
    while (link->calls > 0)
        peers_wait(link->peers, 0);
    rpc_client_free(link->client);
    free(link);
}

static int link_start(struct peers *peers, const gfid_t *node)
{
    struct peer_link *link = calloc(1, sizeof(*link));

    if (!link)
        return -ENOMEM;
    *link = (struct peer_link){ .peers = peers, .node = *node };
    int ret = rpc_client_new(&(struct rpc_client_config){ .name = "pool" }, &link->client);
    if (ret == 0)
        ret = fgroup_start(&peers->fibers, "peer", link_run, link);
    if (ret < 0) {
        rpc_client_free(link->client);
        free(link);
        return ret;
    }
    LIST_INSERT_HEAD(&peers->links, link, entry);
    return 0;
}

static void link_end(struct peer_link *link)
{
    LIST_REMOVE(link, entry);
    link->is_ending = true;
    rpc_client_end(link->client);
}

/* --- using them ------------------------------------------------------------------------------- */

enum peer_state peers_state(struct peers *peers, const gfid_t *node, struct peer_hello *ret_hello)
{
    const struct peer_link *link = peers ? link_find(peers, node) : NULL;

    if (!link || (link->state != PEER_GLUSTERFS && !rpc_client_is_connected(link->client)))
        return PEER_DOWN;
    if (ret_hello)
        *ret_hello = link->hello;
    return link->state;
}

uint64_t peers_lag(struct peers *peers, const gfid_t *node)
{
    if (!peers)
        return 0;
    AUTO(config) config = pool_get(peers->glusterd->pool);
    const bool is_self = gfid_equal(node, &config->node);
    uint64_t changes = 0;

    for (struct peer_link *link = LIST_FIRST(&peers->links); link; link = LIST_NEXT(link, entry)) {
        const uint64_t theirs = link->hello.index, ours = config->index;
        if (is_self && theirs > ours && lag_has_lasted(&link->our_lag, ours))
            changes = MAX(changes, theirs - ours);
        if (gfid_equal(node, &link->node) && ours > theirs &&
            lag_has_lasted(&link->their_lag, theirs))
            changes = ours - theirs;
    }
    return changes;
}

static void call_end(struct peer_link *link)
{
    if (--link->calls == 0 && link->is_ending)
        peers_wake(link->peers);
}

/* The caller has set is_transferring. */
static int link_transfer(struct peer_link *link, const json_t *request, uint64_t until_ns,
                         json_t **ret_reply)
{
    assert(link->is_transferring);
    int ret = transfer_send(link->client, request, until_ns, ret_reply);
    link->is_transferring = false;
    peers_wake(link->peers);
    return ret;
}

static int link_call(struct peer_link *link, const json_t *request, uint64_t until_ns,
                     json_t **ret_reply)
{
    if (transfer_estimate(request) <= TRANSFER_PART_BYTES)
        return command_call(link->client, request, until_ns, ret_reply);
    while (link->is_transferring)
        if (!peers_wait(link->peers, until_ns == COMMAND_NO_LIMIT ? 0 : until_ns))
            return -ETIMEDOUT;
    link->is_transferring = true;
    return link_transfer(link, request, until_ns, ret_reply);
}

int peers_call(struct peers *peers, const gfid_t *node, const json_t *request, uint64_t until_ns,
               json_t **ret_reply)
{
    if (!peer_is_usable(peers_state(peers, node, NULL)))
        return -ENOTCONN;
    struct peer_link *link = link_find(peers, node);
    link->calls++;
    int ret = link_call(link, request, until_ns, ret_reply);
    call_end(link);
    return ret;
}

static void large_message_run(void *arg)
{
    struct peer_link *link = arg;
    json_auto_t *request = TAKE(link->large_message);
    json_auto_t *reply = NULL;

    /* The log repeats what is lost. */
    (void)link_transfer(link, request, env_now_ns() + PEER_CALL_LIMIT_S * NS_PER_S, &reply);
    call_end(link);
}

/* The log repeats a message four times a second, which a slow link could not carry. */
static void large_message_send(struct peer_link *link, json_t *request)
{
    if (link->is_transferring)
        return;
    link->is_transferring = true;
    link->large_message = json_incref(request);
    link->calls++;
    if (fgroup_start(&link->peers->fibers, "large log message", large_message_run, link) < 0) {
        json_decref(TAKE(link->large_message));
        link->is_transferring = false;
        call_end(link);
    }
}

void peers_send(struct peers *peers, const gfid_t *node, json_t *message)
{
    static const struct rpc_cred cred = { .flavor = RPC_AUTH_V2 };
    struct rpc_client_stats stats;

    if (!peer_is_usable(peers_state(peers, node, NULL)))
        return;
    struct peer_link *link = link_find(peers, node);
    rpc_client_get_stats(link->client, &stats);
    if (stats.outstanding > link->calls + SENT_UNANSWERED_MAX) /* its disk hangs */
        return;
    json_auto_t *request = json_pack("{s:s, s:O}", "command", "log", "message", message);
    if (transfer_estimate(request) > POOL_LOG_SMALL_BYTES) {
        large_message_send(link, request);
        return;
    }
    AUTO_FREE char *text = json_dumps(request, JSON_COMPACT);
    AUTO(rpc_call)
    call = rpc_call_new(link->client, COMMAND_PROGRAM, COMMAND_VERSION, COMMAND_RUN, &cred);
    if (!text || !call)
        return;
    writer_opaque(rpc_call_writer(call), text, (uint32_t)strlen(text));
    rpc_call_send(TAKE(call));
}

void peers_heard_from(struct peers *peers, const gfid_t *node)
{
    struct peer_link *link = link_find(peers, node);

    if (link && peers_state(peers, node, NULL) <= PEER_GLUSTERFS) {
        link->is_due = true;
        link->is_unresponsive = false;
        peers_wake(peers);
    }
}

void peers_redirect(struct peers *peers, const gfid_t *node, const char *host)
{
    struct peer_link *link = link_find(peers, node);

    if (!link || (env_now_ns() < link->redirect_until_ns && strcmp(link->redirect, host) == 0))
        return;
    snprintf(link->redirect, sizeof(link->redirect), "%s", host);
    link->redirect_until_ns = env_now_ns() + REDIRECT_S * NS_PER_S;
    link->is_unresponsive = false;
    rpc_client_disconnect(link->client);
}

/* A server that is powered off delays only those commands that would fail without it. */
static bool is_refreshed(struct peers *peers, uint64_t since_ns)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    const bool has_majority = peers_have_majority(peers, config);
    struct peer_link *link;

    LIST_FOREACH(link, &peers->links, entry)
    if (link->round_began_ns < since_ns && !(link->is_unresponsive && has_majority))
        return false;
    return true;
}

void peers_refresh(struct peers *peers)
{
    const uint64_t now_ns = env_now_ns();
    struct peer_link *link;

    LIST_FOREACH(link, &peers->links, entry)
    link->is_due = true;
    peers_wake(peers);
    while (!is_refreshed(peers, now_ns) && peers_wait(peers, now_ns + REFRESH_LIMIT_S * NS_PER_S))
        ;
}

/* --- the set of peers ------------------------------------------------------------------------- */

void peers_follow(struct peers *peers, const struct config *now)
{
    for (struct peer_link *link = LIST_FIRST(&peers->links), *next; link; link = next) {
        next = LIST_NEXT(link, entry);
        link->is_due |= !gfid_equal(&link->hello.epoch.id, &now->members.epoch.id);
        if (!members_find(&now->members, &link->node))
            link_end(link);
    }
    for (unsigned i = 0; i < now->members.count && !peers->is_ending; i++) {
        const struct member *member = &now->members.list[i];
        if (gfid_equal(&member->node, &now->node) || link_find(peers, &member->node))
            continue;
        int ret = link_start(peers, &member->node);
        if (ret < 0)
            log_error("pool", ret, "cannot connect to peer %s", member->names[0]);
    }
    peers_wake(peers);
}

static bool upkeep_once(struct peers *peers)
{
    AUTO(config) now = pool_get(peers->glusterd->pool);
    const unsigned leader = pool_status(peers->glusterd->pool).leader;

    if (members_are_unformed(&now->members))
        peer_form_try(peers, now);
    else if (leader && leader <= now->members.count &&
             gfid_equal(&now->members.list[leader - 1].node, &now->node))
        (void)peers_restore_votes(peers); /* the next round tries again */
    return peers->callbacks->upkeep(peers->glusterd);
}

static void upkeep_run(void *arg)
{
    struct peers *peers = arg;
    bool has_work = true;

    while (!peers->is_ending) {
        while (!peers->is_ending && !has_work && LIST_EMPTY(&peers->links))
            peers_wait(peers, 0);
        const uint64_t until_ns = env_now_ns() + ROUND_MS * NS_PER_MS;
        while (!peers->is_ending && peers_wait(peers, until_ns))
            ;
        if (!peers->is_ending)
            has_work = upkeep_once(peers) || !LIST_EMPTY(&peers->links);
    }
}

int peers_new(struct glusterd *glusterd, const struct peers_callbacks *callbacks,
              struct peers **ret_peers)
{
    struct peers *peers = calloc(1, sizeof(*peers));
    char path[PATH_MAX];

    assert(lanes_count() == 1);
    if (!peers)
        return -ENOMEM;
    peers->glusterd = glusterd;
    peers->callbacks = callbacks;
    fgroup_init(&peers->fibers, 0);
    pthread_mutex_init(&peers->mutex, NULL);
    fcond_init(&peers->changed);
    *ret_peers = peers;
    snprintf(path, sizeof(path), "%s/" PEER_KEY_FILE, glusterd->paths.work_dir);
    int ret = tls_config_new_pinned(path, &peers->tls);
    if (ret == 0)
        ret = peer_server_new(peers);
    return ret < 0 ? ret : fgroup_start(&peers->fibers, "pool upkeep", upkeep_run, peers);
}

int peers_listen(struct peers *peers, const struct env_address *address)
{
    return rpc_server_listen(peers->server, address);
}

void peers_end(struct peers *peers)
{
    if (!peers)
        return;
    peers->is_ending = true;
    while (!LIST_EMPTY(&peers->links))
        link_end(LIST_FIRST(&peers->links));
    peers_wake(peers);
    if (peers->server)
        rpc_server_stop(peers->server);
    fgroup_wait(&peers->fibers, NULL, NULL);
}

void peers_free(struct peers *peers)
{
    if (!peers)
        return;
    rpc_server_free(peers->server);
    transfer_discard(&peers->transfers, NULL);
    tls_config_unref(peers->tls);
    fgroup_fini(&peers->fibers);
    pthread_mutex_destroy(&peers->mutex);
    free(peers);
}
