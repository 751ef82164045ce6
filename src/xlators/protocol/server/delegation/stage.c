/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Holds a request until other mounts have returned the directories that it touches, and refuses the
 * deferred changes of a delegation lease that has ended. */
#include "fop/fop_codec.h"
#include "fop/name_hash.h"
#include "graph/upcall.h"
#include "xlators/protocol/server/session.h"

#define POLL_NS (100 * NS_PER_MS)
#define SUSPENSION_NS (15 * NS_PER_S) /* if nobody ends it */

static struct dir_access access_of(const struct session *session, const struct call *call,
                                   enum fop op, const void *args)
{
    const union fop_args *in = args;
    struct dir_access access = { .session = session, .lease = call->delegation, .op = op };

    if (op == FOP_LOOKUP) {
        access.inode[0] = in->lookup.parent;
        access.name[0] = in->lookup.name;
        access.inode[1] = in->lookup.inode;
    } else if (op == FOP_RENAME) {
        access.inode[0] = in->rename.oldparent;
        access.name[0] = in->rename.oldname;
        access.inode[1] = in->rename.newparent;
        access.name[1] = in->rename.newname;
    } else if (op == FOP_LINK) {
        access.inode[0] = in->link.newparent;
        access.name[0] = in->link.newname;
        access.inode[1] = in->link.inode;
    } else {
        access.inode[0] = fop_subject(op, args);
        access.name[0] = fop_info[op].class_ == CLASS_ENTRY ? fop_subject_name(op, args) : NULL;
        access.inode[1] = op == FOP_COPY_FILE_RANGE ? in->copy_file_range.out->inode : NULL;
    }
    return access;
}

bool dir_access_touches(const struct dir_access *access, const struct delegated_dir *dir)
{
    for (unsigned i = 0; i < ARRAY_SIZE(access->inode); i++) {
        const char *name = access->name[i];
        if (!access->inode[i])
            continue;
        if (delegation_covers(dir, &access->inode[i]->gfid))
            return true;
        if (gfid_equal(&dir->parent, &access->inode[i]->gfid) &&
            (access->op == FOP_READDIRP || (name && name_hash(name) == dir->name_hash)))
            return true;
    }
    return false;
}

/* A client restores its descriptors and locks before it can renew a lease. */
static bool is_needed_to_reconnect(enum fop op)
{
    return op == FOP_OPEN || op == FOP_OPENDIR || op == FOP_LK || op == FOP_IPC;
}

/* If the notice is lost, the reply to the next renewal has the same effect. */
static void recall_locked(struct dir_holders *holders, const struct dir_holder *holder,
                          struct held_dir *dir)
{
    const struct upcall notice = { .gfid = dir->id.gfid,
                                   .contention = CONTENTION_ENTRYLK,
                                   .domain = DELEGATION_KEY,
                                   .name = "",
                                   .clients = &holder->client,
                                   .client_count = 1 };

    dir->wanted_ns = env_now_ns();
    holders->recalls++;
    tidings_add(holders->xl, &notice);
}

/* Recalls what is in the way of the access, or everything for NULL. Returns the time at which the
 * holder is to be revoked for it, or 0 if nothing is in the way. */
static uint64_t contend_locked(struct dir_holders *holders, struct dir_holder *holder,
                               const struct dir_access *access)
{
    const uint64_t silent_ns = holder->heard_ns + DELEGATION_SILENCE_NS;
    uint64_t due_ns = 0;

    if (env_now_ns() >= holder->heard_ns + SESSION_AWAY_NS)
        return silent_ns;
    if (!holder->session[0])
        return access && is_needed_to_reconnect(access->op) ? 0 : silent_ns;
    if (access && strcmp(holder->session, access->session->identity.uuid) == 0)
        return 0;
    for (struct held_dir *dir = holder->dirs; dir < holder->dirs + holder->count; dir++) {
        if (access && !dir_access_touches(access, &dir->id))
            continue;
        if (!dir->wanted_ns)
            recall_locked(holders, holder, dir);
        due_ns = MIN(due_ns ?: silent_ns, dir->wanted_ns + DELEGATION_RECALL_NS);
    }
    return due_ns;
}

/* -EAGAIN: try again, after revoking *ret_overdue if that is set. */
static int try_admit(struct dir_holders *holders, const struct call *call,
                     struct dir_access *access, uint64_t *ret_overdue)
{
    bool is_blocked = false;

    HOLD(&holders->mutex);
    const struct dir_holder *own = dir_holder_find_locked(holders, call->delegation);
    if (call->delegation && (!own || own->is_ending))
        return -EKEYREVOKED;
    /* A deferred change waits for nobody, so two holders cannot wait for each other. */
    for (struct dir_holder *one = own ? NULL : LIST_FIRST(&holders->list); one;
         one = LIST_NEXT(one, link)) {
        const uint64_t due_ns = contend_locked(holders, one, access);
        is_blocked |= due_ns != 0;
        if (due_ns && env_now_ns() >= due_ns)
            *ret_overdue = one->lease;
    }
    if (!is_blocked) {
        if (access)
            LIST_INSERT_HEAD(&holders->accesses, access, link);
        return 0;
    }
    call_step_aside(call);
    if (!*ret_overdue)
        (void)!fcond_wait_until(&holders->changed, &holders->mutex, "delegated directory",
                                env_now_ns() + POLL_NS);
    return -EAGAIN;
}

static int admit(struct dir_holders *holders, const struct call *call, struct dir_access *access)
{
    for (;;) {
        uint64_t overdue = 0;
        const int ret = try_admit(holders, call, access, &overdue);
        if (ret != -EAGAIN)
            return ret;
        if (overdue)
            dir_holder_revoke(holders, overdue);
        if (holders->xl->graph->is_stopping || (call->client && call->client->is_away))
            return -ENOTCONN;
    }
}

/* Ends all delegations and grants none, or grants them again. */
static void suspend(struct dir_holders *holders, bool is_suspended)
{
    {
        HOLD(&holders->mutex);
        holders->suspended_until_ns = is_suspended ? env_now_ns() + SUSPENSION_NS : 0;
    }
    if (is_suspended)
        (void)admit(holders, &(struct call){ 0 }, NULL); /* it fails only if the brick stops */
}

void dir_holders_follow_snapshot(struct dir_holders *holders, const char *verb)
{
    if (strcmp(verb, "hold") == 0 || strcmp(verb, "release") == 0)
        suspend(holders, strcmp(verb, "hold") == 0);
}

void delegation_before_options(struct xlator *server, const struct option_set *set)
{
    struct dir_holders *holders = &((struct server *)server->state)->delegation;
    bool is_enabled = false;

    (void)!option_parse_bool(option_set_get(set, "directory-delegation") ?: "off", &is_enabled);
    if (is_enabled != holders->is_enabled)
        suspend(holders, !is_enabled);
}

int delegation_stage(struct session *session, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct dir_holders *holders = &((struct server *)session->server->state)->delegation;
    int64_t lease = 0;

    if (op == FOP_IPC && ((const struct ipc_args *)args)->op == DELEGATION_RENEW)
        return dir_holders_renew(holders, session, args, reply);
    if (dict_get_int(*fop_args_xdata(op, args), DELEGATION_KEY, &lease) == 0)
        call->delegation = (uint64_t)lease;
    /* Self-heal only makes the copies equal, under the same locks that deferred changes take. */
    if (!lease && ((!holders->is_enabled && !holders->count) || call->pid == PID_SELF_HEAL ||
                   call->pid == PID_GLFS_HEAL))
        return stage_next(STAGE_DELEGATION, session, call, op, args, reply);

    struct dir_access access = access_of(session, call, op, args);
    int ret = admit(holders, call, &access);
    if (ret < 0)
        return ret;
    ret = stage_next(STAGE_DELEGATION, session, call, op, args, reply);
    HOLD(&holders->mutex);
    LIST_REMOVE(&access, link);
    if (access.lease && dir_holder_find_locked(holders, access.lease)->is_ending)
        fcond_wake_all(&holders->changed);
    return ret;
}
