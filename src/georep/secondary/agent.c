/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/secondary/agent.h"

#include "core/env.h"
#include "core/log.h"
#include "fop/geo_mark.h"
#include "fop/keys.h"
#include "fop/write_flags.h"
#include "georep/files.h"
#include "georep/points/undo.h"
#include "graph/gate.h"

enum {
    SHORT_MARK_BYTES = 88, /* without the last three words */
    POSITION_SPARE_BYTES = 1024,
    RENEW_MS = 500,
    TAKEOVER_MS = AGENT_PERMIT_MS + 1000,
    PERMIT_POLL_MS = 100,
    PERMIT_PATIENCE_S = 60,
    PERMIT_GRACE_S = 10,
    BYTES_MAX = 16 << 20,
};

/* --- the mark and the permit ------------------------------------------------------------------ */

static int mark_decode(const struct dict_value *value, struct agent_mark *ret_mark)
{
    uint8_t bytes[GEO_MARK_BYTES] = { 0 };
    struct reader r = reader_of(bytes, sizeof(bytes));

    if (value && value->data && value->bytes <= GEO_MARK_BYTES && value->bytes >= SHORT_MARK_BYTES)
        memcpy(bytes, value->data, value->bytes);
    if (reader_gfid(&r, &ret_mark->primary) < 0 || reader_gfid(&r, &ret_mark->owner) < 0 ||
        reader_gfid(&r, &ret_mark->lineage) < 0 || reader_u64(&r, &ret_mark->grant) < 0 ||
        reader_u64(&r, &ret_mark->sequence) < 0 || reader_u64(&r, &ret_mark->clean_s) < 0 ||
        reader_u32(&r, &ret_mark->held_loss) < 0 || reader_u32(&r, &ret_mark->flags) < 0 ||
        reader_u64(&r, &ret_mark->released_s) < 0 || reader_u64(&r, &ret_mark->epoch) < 0 ||
        reader_u64(&r, &ret_mark->primary_epoch) < 0 || reader_u64(&r, &ret_mark->taken_s) < 0)
        return -EBADMSG;
    return 0;
}

static void mark_prefer(void *arg, const struct dict_value *value)
{
    struct agent_mark *best = arg, own = { 0 };

    if (mark_decode(value, &own) == 0 && own.grant &&
        (!best->grant || own.sequence > best->sequence))
        *best = own;
}

/* The set that answers for the root may be one that has lost it. */
int agent_mark_load(struct graph *graph, struct agent_mark *ret_mark)
{
    AUTO(dict) xattrs = NULL;
    const int ret = geo_file_xattrs(graph, &gfid_root, GEO_MARK_XATTR, &xattrs);

    if (mark_decode(dict_get(xattrs, GEO_MARK_XATTR), ret_mark) < 0)
        return -EBADMSG;
    return ret < 0 || ret_mark->grant
               ? ret
               : geo_root_xattr_each(graph, GEO_MARK_XATTR, mark_prefer, ret_mark);
}

/* How far a set of the volume has fallen behind a mark. */
struct lag {
    const struct agent_mark *mark;
    bool is_behind, is_blank;
    bool is_unfinished; /* a set is from a time when all data was still to be compared */
    bool is_uneven;     /* a set that has had this lineage has other changes than the mark says */
    uint64_t clean_s;
};

static void lag_note(void *arg, const struct dict_value *value)
{
    struct lag *lag = arg;
    struct agent_mark own = { 0 };
    const bool is_blank = mark_decode(value, &own) < 0 ||
                          !gfid_equal(&own.lineage, &lag->mark->lineage);

    lag->is_blank |= is_blank;
    lag->is_behind |= is_blank || own.sequence < lag->mark->sequence;
    lag->is_uneven |= !is_blank && own.sequence != lag->mark->sequence;
    lag->is_unfinished |= own.sequence < lag->mark->sequence &&
                          (own.clean_s == 0 || (own.flags & GEO_DOUBTS_DATA));
    if (!is_blank && own.clean_s > 0)
        lag->clean_s = MIN(lag->clean_s, own.clean_s);
}

static void void_note(void *arg, const struct dict_value *value)
{
    struct lag *lag = arg;

    if (value && value->data && value->bytes == sizeof(gfid_t) &&
        memcmp(value->data, &lag->mark->lineage, sizeof(gfid_t)) == 0)
        lag->is_blank = lag->is_behind = lag->is_uneven = true;
}

/* The mark is stored on every set, and read from one. Another may have been emptied or restored. */
static int lag_find(struct graph *graph, const struct agent_mark *mark, struct lag *ret_lag)
{
    AUTO(dict) xattrs = NULL;
    const int ret = geo_file_xattrs(graph, &gfid_root, GEO_VOID_XATTR, &xattrs);

    *ret_lag = (struct lag){ .mark = mark, .clean_s = mark->clean_s };
    void_note(ret_lag, dict_get(xattrs, GEO_VOID_XATTR));
    /* Bricks set it one by one, and self-heal does not copy it between those with a vote. */
    geo_root_xattr_of_replicas(graph, GEO_VOID_XATTR, void_note, ret_lag);
    return ret ?: geo_root_xattr_each(graph, GEO_VOID_XATTR, void_note, ret_lag)
               ?: geo_root_xattr_each(graph, GEO_MARK_XATTR, lag_note, ret_lag);
}

static int mark_store(struct agent *agent, const struct agent_mark *mark)
{
    uint8_t bytes[GEO_MARK_BYTES];
    struct writer w = writer_into(bytes, sizeof(bytes));

    writer_gfid(&w, &mark->primary);
    writer_gfid(&w, &mark->owner);
    assert(w.used == GEO_MARK_LINEAGE_OFFSET);
    writer_gfid(&w, &mark->lineage);
    writer_u64(&w, mark->grant);
    writer_u64(&w, mark->sequence);
    writer_u64(&w, mark->clean_s);
    writer_u32(&w, mark->held_loss);
    writer_u32(&w, mark->flags);
    writer_u64(&w, mark->released_s);
    writer_u64(&w, mark->epoch);
    writer_u64(&w, mark->primary_epoch);
    writer_u64(&w, mark->taken_s);
    return geo_file_set_xattr(agent->graph, &gfid_root, GEO_MARK_XATTR, bytes, sizeof(bytes));
}

/* Whoever takes the volume away waits for longer than a permit, counted from before this look.
 * A volume that may have lost changes ends the permit too, so that the next HELLO reports it. */
static int permit_renew(struct agent *agent)
{
    const uint64_t asked_ns = env_now_ns(), sequence = agent->mark.sequence;
    const int64_t grant = agent->grant(agent->grant_arg);
    struct agent_mark mark = agent->mark;
    int ret = (int)MIN(grant, 0);

    if (ret == 0 && !agent->promotion_token)
        ret = agent_mark_load(agent->graph, &mark);
    if (ret < 0)
        return ret;
    agent->is_fenced |= (uint64_t)grant != agent->mark.grant ||
                        !gfid_equal(&mark.owner, &agent->mark.owner) || mark.sequence < sequence ||
                        geo_volume_epoch(agent->graph) != agent->mark.epoch;
    if (!agent->is_fenced)
        agent->permit_until_ns = MAX(agent->permit_until_ns,
                                     asked_ns + AGENT_PERMIT_MS * NS_PER_MS);
    return agent->is_fenced ? -ESHUTDOWN : 0;
}

static void permit_keep(void *arg)
{
    struct agent *agent = arg;

    while (!agent->is_over && !agent->is_fenced) {
        for (unsigned i = 0; i < RENEW_MS / PERMIT_POLL_MS && !agent->is_over; i++)
            env_sleep(PERMIT_POLL_MS * NS_PER_MS);
        if (agent->permit_until_ns && !agent->is_over)
            (void)permit_renew(agent); /* changes wait until it succeeds */
    }
}

static int permit_await(struct agent *agent)
{
    const uint64_t until_ns = env_now_ns() + PERMIT_PATIENCE_S * NS_PER_S;

    while (!agent->is_fenced && !agent->is_over && env_now_ns() >= agent->permit_until_ns &&
           env_now_ns() < until_ns)
        env_sleep(PERMIT_POLL_MS * NS_PER_MS);
    return !agent->is_fenced && env_now_ns() < agent->permit_until_ns ? 0 : -ESHUTDOWN;
}

int agent_change(struct agent *agent, enum fop op, const void *args)
{
    return permit_await(agent) ?: tree_call(agent->graph, op, args, NULL);
}

int agent_set_xattr(struct agent *agent, const gfid_t *gfid, const char *name, const void *value,
                    uint32_t bytes)
{
    return permit_await(agent) ?: geo_file_set_xattr(agent->graph, gfid, name, value, bytes);
}

int agent_sync_bricks(struct agent *agent)
{
    AUTO(inode) root = inode_get(agent->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    struct setattr_args in = { .inode = root, .valid = VALID_MODE, .xdata = xdata };

    if (!root || !xdata || dict_set_int(xdata, SYNC_KEY, 1) < 0)
        return -ENOMEM;
    return tree_stat(agent->graph, &gfid_root, &in.stat)
               ?: MIN(agent_change(agent, FOP_SETATTR, &in), 0);
}

/* --- the primary's position ------------------------------------------------------------------- */

struct position_search {
    gfid_t lineage;
    char *text;
};

static void position_take(void *arg, const struct dict_value *value)
{
    struct position_search *search = arg;
    const size_t skipped = sizeof(search->lineage);

    if (!search->text && value && value->data && value->bytes > skipped &&
        memcmp(value->data, &search->lineage, skipped) == 0)
        search->text = strndup((const char *)value->data + skipped, value->bytes - skipped);
}

/* Any set's copy will do: an earlier position only makes more files count as unsent. There is none
 * if a set has lost changes that it covers. */
int agent_position_load(struct graph *graph, char **ret_text)
{
    AUTO(dict) xattrs = NULL;
    struct agent_mark mark = { 0 };
    struct lag lag = { 0 };
    int ret = agent_mark_load(graph, &mark) ?: lag_find(graph, &mark, &lag)
                  ?: geo_file_xattrs(graph, &gfid_root, POSITION_XATTR, &xattrs);
    struct position_search search = { mark.lineage, NULL };

    position_take(&search, dict_get(xattrs, POSITION_XATTR));
    if (ret == 0 && !search.text)
        ret = geo_root_xattr_each(graph, POSITION_XATTR, position_take, &search);
    if (lag.is_uneven)
        free(TAKE(search.text));
    *ret_text = search.text;
    return search.text ? 0 : ret;
}

/* On ext4 all xattrs of a directory share one block. A value that is longer than any before is
 * first stored with padding, which shows that it leaves room for the marks of self-heal. */
static int position_write(struct agent *agent, const void *text, uint32_t length)
{
    const uint32_t skipped = sizeof(agent->mark.lineage), bytes = skipped + length;
    AUTO_FREE uint8_t *value = calloc(1, bytes + POSITION_SPARE_BYTES);
    int ret = 0;

    if (!value)
        return -ENOMEM;
    memcpy(value, &agent->mark.lineage, skipped);
    memcpy(value + skipped, text, length);
    if (bytes > agent->position_room)
        ret = agent_set_xattr(agent, &gfid_root, POSITION_XATTR, value,
                              bytes + POSITION_SPARE_BYTES);
    ret = ret ?: agent_set_xattr(agent, &gfid_root, POSITION_XATTR, value, bytes);
    if (ret == 0 && bytes > agent->position_room) /* the padding may not fit on every brick */
        ret = agent_sync_bricks(agent);
    if (ret == 0)
        agent->position_room = MAX(agent->position_room, bytes);
    return ret;
}

/* Without the bricks' start times it is shorter, and still serves a failback. */
static void position_store(struct agent *agent, const struct geo_message *in)
{
    int ret = position_write(agent, in->data, in->bytes);
    json_auto_t *position = ret < 0 ? geo_position_decode(in->data, in->bytes) : NULL;
    AUTO_FREE char *shorter = position ? geo_position_encode(position, "started") : NULL;

    if (shorter)
        ret = position_write(agent, shorter, (uint32_t)strlen(shorter));
    if (ret < 0 && !agent->lacks_position)
        log_warn("gsyncd", ret, "cannot store the primary's position: a failback will hold more");
    agent->lacks_position = ret < 0;
}

/* --- the session ------------------------------------------------------------------------------ */

static int entry_refuse(void *arg, const char *name, const struct iatt *stat)
{
    (void)arg, (void)stat;
    return strcmp(name, ".trashcan") == 0 ? 0 : -ENOTEMPTY; /* GlusterFS makes that one itself */
}

int agent_volume_is_empty(struct graph *graph)
{
    int ret = tree_list(graph, &gfid_root, entry_refuse, NULL);

    return ret == -ENOTEMPTY ? 0 : ret ?: 1;
}

/* It changes when a brick's host has rebooted, and may have lost what was not synced. */
static uint64_t boots_of(struct graph *graph)
{
    uint64_t sum = 0;

    graph_enter(graph);
    for (uint32_t i = 0; i < graph->count; i++)
        sum += graph->xlators[i]->child_count == 0 ? xlator_link(graph->xlators[i]).boot : 0;
    graph_leave(graph);
    return sum;
}

static int mark_take(struct agent *agent, const struct agent_mark *mark)
{
    const bool is_contested = !gfid_is_null(&mark->owner);

    agent->mark = *mark;
    gfid_generate(&agent->mark.owner);
    int ret = mark_store(agent, &agent->mark);
    if (ret == 0 && is_contested)
        env_sleep(TAKEOVER_MS * NS_PER_MS);
    agent->boots = boots_of(agent->graph);
    return ret ?: permit_renew(agent);
}

/* Whether all that the volume had at its promotion came from the primary that now returns. */
static bool was_only_a_copy(const struct agent *agent, const struct agent_mark *mark)
{
    return mark->grant == agent->promotion.grant && gfid_equal(&mark->primary, &agent->primary) &&
           (mark->flags & GEO_HAS_NO_UNSENT) && !(mark->flags & GEO_HOLDS_DELETES);
}

/* The files' xattrs are on disk before the mark vouches for them. After a failure every file may
 * have unsent changes, and the next HELLO tries again. */
static void unsent_find(struct agent *agent, const struct geo_message *hello, bool was_copy)
{
    json_auto_t *position = geo_position_decode(hello->data, hello->bytes);
    const bool is_empty = agent_volume_is_empty(agent->graph) == 1;
    char why[FEED_WHY_SIZE] = "the primary has no position in this volume's journals";
    struct agent_mark mark = agent->mark;
    int ret = is_empty               ? 0
              : position || was_copy ? agent_unsent_mark(agent, position, why)
                                     : -ENODATA;

    ret = ret ?: agent_sync_bricks(agent);
    if (ret == 0 && boots_of(agent->graph) != agent->boots)
        ret = -ERESTART;
    mark.flags |= is_empty ? GEO_HAS_NO_UNSENT : GEO_KNOWS_UNSENT;
    ret = ret ?: permit_renew(agent) ?: mark_store(agent, &mark);
    if (ret == 0)
        agent->mark = mark;
    else
        log_warn("gsyncd", 0,
                 "cannot tell which changes were sent, so all that differs is kept: %s",
                 ret == -ENODATA ? why : strerror(-ret));
}

/* A worker that gets none and has none compares all names. */
static void position_offer(struct agent *agent, struct geo_message *out)
{
    char *text = NULL;

    if (agent_position_load(agent->graph, &text) < 0 || !text)
        return;
    out->data = out->body = text;
    out->bytes = (uint32_t)strlen(text);
}

static int serve_hello(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    FLOCK(&agent->marking);
    const int64_t grant = agent->grant(agent->grant_arg);
    struct agent_mark mark;
    struct lag lag = { 0 };

    if (in->count != GEO_VERSION || agent->permit_until_ns)
        return -EPROTONOSUPPORT;
    if (!gfid_equal(&in->stat.gfid, &agent->primary))
        return -EACCES;
    int ret = grant <= 0 ? (int)grant ?: -ESHUTDOWN : agent_mark_load(agent->graph, &mark);
    if (ret == 0)
        ret = lag_find(agent->graph, &mark, &lag);
    if (ret != 0)
        return ret;
    if (mark.grant == (uint64_t)grant && !gfid_equal(&mark.primary, &agent->primary))
        return -EBUSY;
    const bool was_copy = !(in->flags & GEO_MAY_FAIL_BACK) && was_only_a_copy(agent, &mark);
    const uint64_t epoch = geo_volume_epoch(agent->graph);
    if (mark.grant != (uint64_t)grant) {
        ret = in->flags & GEO_MAY_ADOPT ? 1 : agent_volume_is_empty(agent->graph);
        if (ret <= 0)
            return ret ?: -ENOTEMPTY;
        mark = (struct agent_mark){ agent->primary, mark.owner, .grant = (uint64_t)grant,
                                    .taken_s = (uint64_t)env_wallclock().tv_sec };
        gfid_generate(&mark.lineage);
    } else if (mark.epoch != epoch || lag.is_behind) {
        mark.flags |= mark.epoch != epoch || lag.is_blank || lag.is_unfinished ? GEO_DOUBTS_DATA
                                                                               : 0;
        mark.flags |= GEO_MAY_BE_RESTORED;
        mark.flags &= ~(uint32_t)GEO_KNOWS_UNSENT; /* files may have lost their xattrs */
        mark.clean_s = lag.clean_s;
        gfid_generate(&mark.lineage);
    }
    mark.epoch = epoch;
    *out = (struct geo_message){ .flags = mark.flags,
                                 .stat.uid = mark.held_loss,
                                 .parent = mark.lineage,
                                 .stat.size = mark.released_s,
                                 .stat.rdev = mark.primary_epoch,
                                 .offset = mark.sequence,
                                 .count = mark.clean_s };
    out->flags |= agent->promotion.time_s ? GEO_WAS_PROMOTED : 0;
    agent->may_fail_back = (in->flags & GEO_MAY_FAIL_BACK) || agent->promotion.time_s;
    ret = mark_take(agent, &mark);
    if (ret == 0 && agent->may_fail_back && !(mark.flags & (GEO_KNOWS_UNSENT | GEO_HAS_NO_UNSENT)))
        unsent_find(agent, in, was_copy);
    if (ret == 0)
        position_offer(agent, out);
    return ret;
}

/* The mark itself is not synced: losing it only makes the worker compare all files. */
static int serve_commit(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    FLOCK(&agent->marking);
    const uint64_t boots = agent->boots;
    struct lag lag = { 0 };
    int ret = agent_sync_bricks(agent) ?: permit_renew(agent);

    (void)out;
    ret = ret ?: lag_find(agent->graph, &agent->mark, &lag);
    agent->is_fenced |= lag.is_behind; /* the next HELLO reports it */
    if (lag.is_behind)
        return -ESHUTDOWN;
    agent->boots = boots_of(agent->graph);
    if (ret < 0 || agent->boots != boots)
        return ret ?: -ERESTART;
    struct agent_mark mark = agent->mark;
    mark.sequence = in->offset;
    mark.clean_s = in->count;
    mark.released_s = in->stat.size;
    mark.held_loss = in->stat.uid;
    mark.primary_epoch = in->stat.rdev;
    mark.flags &= GEO_KNOWS_UNSENT | GEO_HAS_NO_UNSENT;
    mark.flags |= in->flags &
                  (GEO_HOLDS_DELETES | GEO_DOUBTS_DATA | GEO_KEEPS_ACLS | GEO_KEEPS_XATTRS);
    if (mark.clean_s && !(mark.flags & GEO_HOLDS_DELETES))
        mark.flags |= GEO_HAS_NO_UNSENT;
    ret = mark_store(agent, &mark);
    if (ret == 0)
        agent->mark = mark;
    if (ret == 0 && in->bytes > 0)
        position_store(agent, in);
    return ret;
}

int agent_confirm(struct agent *agent)
{
    return permit_renew(agent) ?: boots_of(agent->graph) == agent->boots ? 0 : -ERESTART;
}

/* An idle session must not count as current while its secondary is gone. */
static int serve_ping(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    (void)in, (void)out;
    return agent->permit_until_ns &&
                   env_now_ns() > agent->permit_until_ns + PERMIT_GRACE_S * NS_PER_S
               ? -ESHUTDOWN
               : 0;
}

/* --- requests --------------------------------------------------------------------------------- */

struct request {
    struct agent *agent;
    struct link *link;
    uint32_t id, op;
    struct geo_message in;
};

static void requests_take(void *arg, struct link *link);

static int serve_join(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    struct joining *joining = &agent->joining;

    (void)in;
    if (!agent->may_join || joining->is_closing || !gfid_is_null(&joining->token))
        return -EOPNOTSUPP;
    const int ret = joining_open(joining, &agent->primary, requests_take, agent);
    out->stat.gfid = joining->token;
    return ret;
}

static bool is_private(const struct geo_message *in)
{
    return (in->name && tree_is_private(&in->parent, in->name)) ||
           (!gfid_is_root(&in->stat.gfid) && tree_is_private(&in->stat.gfid, ""));
}

static void request_serve(void *arg)
{
    static agent_fn *const table[GEO_OPS_END] = {
        [GEO_HELLO] = serve_hello,     [GEO_PING] = serve_ping,     [GEO_COMMIT] = serve_commit,
        [GEO_STAT] = agent_stat,       [GEO_LIST] = agent_list,     [GEO_PLACE] = agent_place,
        [GEO_REMOVE] = agent_remove,   [GEO_SUMS] = agent_sums,     [GEO_WRITE] = agent_write,
        [GEO_BEGIN] = agent_begin,     [GEO_FINISH] = agent_finish, [GEO_POINT] = agent_point,
        [GEO_CHANGES] = agent_changes, [GEO_JOIN] = serve_join,
    };
    AUTO_FREE struct request *request = arg;
    struct agent *agent = request->agent;
    GEO_MESSAGE out = { 0 };
    int ret = -EOPNOTSUPP;

    if (agent->is_fenced || (!agent->permit_until_ns && request->op > GEO_PING))
        ret = -ESHUTDOWN;
    else if (is_private(&request->in))
        ret = -EPERM;
    else if (request->op < GEO_OPS_END && table[request->op])
        ret = table[request->op](agent, &request->in, &out);
    if (agent->is_open && request->op <= GEO_COMMIT)
        out.flags |= GEO_IS_OPEN;
    /* The end of the stream stops the reader. */
    (void)link_send(request->link, request->id, (uint32_t)-MIN(ret, 0), &out);
    budget_give(&agent->bytes, request->in.bytes);
    geo_message_fini(&request->in);
}

static void agent_init(struct agent *agent)
{
    fmutex_init(&agent->marking);
    fmutex_init(&agent->staging);
    frwlock_init(&agent->moving);
    for (unsigned i = 0; i < AGENT_STRIPES; i++) {
        frwlock_init(&agent->directories[i]);
        fmutex_init(&agent->names[i]);
        fmutex_init(&agent->inodes[i]);
    }
    budget_init(&agent->bytes, BYTES_MAX);
    budget_init(&agent->reading, BYTES_MAX);
    agent->listings = map_of(sizeof(struct tree_listing));
    if (!agent->promotion_token)
        return;
    agent->mark.grant = (uint64_t)agent->promotion_token;
    agent->mark.epoch = geo_volume_epoch(agent->graph);
    agent->boots = boots_of(agent->graph);
    agent->is_fenced = permit_renew(agent) < 0;
}

static void requests_take(void *arg, struct link *link)
{
    struct agent *agent = arg;

    for (int ret = 0; ret == 0;) {
        struct request *request = calloc(1, sizeof(*request));
        ret = request ? link_receive(link, &request->id, &request->op, &request->in) : -ENOMEM;
        if (ret == 0) {
            request->agent = agent;
            request->link = link;
            budget_take(&agent->bytes, request->in.bytes);
            ret = fgroup_start(&agent->requests, "request", request_serve, request);
        }
        if (ret < 0)
            free(request);
    }
}

void agent_run(struct agent *agent)
{
    struct fgroup keeper;

    agent_init(agent);
    fgroup_init(&agent->requests, GEO_REQUESTS_MAX);
    fgroup_init(&keeper, 0);
    if (fgroup_start(&keeper, "permit", permit_keep, agent) == 0)
        requests_take(agent, agent->link);
    agent->is_over = true;
    joining_stop(&agent->joining);
    fgroup_wait(&agent->requests, NULL, NULL);
    joining_close(&agent->joining);
    fgroup_wait(&keeper, NULL, NULL);
    agent_listings_free(agent);
    changes_free(TAKE(agent->changes));
    struct lag lag;
    if (agent->permit_until_ns && !agent->promotion_token && permit_renew(agent) == 0 &&
        lag_find(agent->graph, &agent->mark, &lag) == 0 && !lag.is_behind) {
        agent->mark.owner = gfid_null;
        (void)mark_store(agent, &agent->mark); /* the next agent then waits a little */
    }
    fgroup_fini(&agent->requests);
    fgroup_fini(&keeper);
}
