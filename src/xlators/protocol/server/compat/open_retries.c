/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/open_retries.h"

#include <errno.h>
#include <xxhash.h>

#include "xlators/protocol/server/session.h"

#define RETRY_NS NS_PER_S
#define UNPROTECTED_NS (3600 * NS_PER_S)

enum {
    NO_NAME = -1
};

void open_retries_init(struct open_retries *retries)
{
    pthread_mutex_init(&retries->mutex, NULL);
    fcond_init(&retries->changed);
}

static struct open_retries *retries_of(const struct session *session)
{
    return &((struct server *)session->server->state)->open_retries;
}

static int32_t name_index(const struct inode *parent, const char *name)
{
    if (!parent || !name || !name[0])
        return NO_NAME;
    return (int32_t)(XXH3_64bits_withSeed(name, strlen(name), gfid_key(&parent->gfid)) %
                     OPEN_RETRY_NAMES);
}

static int32_t removed_name(enum fop op, const union fop_args *in)
{
    if (op == FOP_UNLINK)
        return name_index(in->unlink.parent, in->unlink.name);
    return op == FOP_RENAME ? name_index(in->rename.newparent, in->rename.newname) : NO_NAME;
}

static bool may_retry(const struct session *session, const struct call *call)
{
    return client_is_glusterfs(session->client) && call->pid > 0;
}

static bool is_callers(const struct open_retry *retry, const struct session *session,
                       const struct call *call)
{
    return retry->process == session->client->glusterfs_process && retry->pid == call->pid;
}

static struct open_retry *find_locked(const struct session *session, const struct call *call)
{
    struct open_retry *all = retries_of(session)->retry;
    const uint64_t now_ns = env_now_ns();

    for (struct open_retry *retry = all; retry < all + OPEN_RETRIES_MAX; retry++)
        if (now_ns < retry->until_ns && is_callers(retry, session, call))
            return retry;
    return NULL;
}

static void add_locked(const struct session *session, const struct call *call)
{
    struct open_retries *retries = retries_of(session);
    const uint64_t now_ns = env_now_ns();

    if (find_locked(session, &(struct call){ .pid = 0 }))
        return;
    for (unsigned i = 0; i < OPEN_RETRIES_MAX; i++)
        if (retries->retry[i].until_ns <= now_ns) {
            retries->until_ns = now_ns + RETRY_NS;
            retries->retry[i] = (struct open_retry){ session->client->glusterfs_process,
                                                     retries->until_ns, call->pid, NO_NAME };
            return;
        }
}

/* A retry of another caller that needs this name, or NULL. */
static struct open_retry *holder_locked(const struct session *session, const struct call *call,
                                        int32_t name)
{
    struct open_retry *all = retries_of(session)->retry;

    for (struct open_retry *retry = all; retry < all + OPEN_RETRIES_MAX; retry++)
        if (retry->name == name && env_now_ns() < retry->until_ns &&
            !is_callers(retry, session, call))
            return retry;
    return NULL;
}

/* The caller checks its condition again, whether woken or not. */
static void wait_locked(struct open_retries *retries, const struct call *call, uint64_t until_ns)
{
    call_step_aside(call);
    (void)fcond_wait_until(&retries->changed, &retries->mutex, "a repeated open", until_ns);
}

static void begin_removal(const struct session *session, const struct call *call, int32_t name)
{
    struct open_retries *retries = retries_of(session);
    const uint64_t start_ns = env_now_ns();

    retries->removals[name]++;
    if (start_ns >= retries->until_ns)
        return;
    HOLD(&retries->mutex);
    retries->removals[name]--;
    fcond_wake_all(&retries->changed);
    for (struct open_retry *holder;
         env_now_ns() < start_ns + RETRY_NS && (holder = holder_locked(session, call, name));) {
        const uint64_t until_ns = holder->until_ns;
        wait_locked(retries, call, until_ns);
        /* With open-behind, a program's open may send no OPEN at all. */
        if (holder->until_ns == until_ns && holder->name == name && env_now_ns() >= until_ns)
            *holder = (struct open_retry){ holder->process, until_ns + UNPROTECTED_NS, 0, NO_NAME };
    }
    retries->removals[name]++;
}

static void begin_lookup(const struct session *session, const struct call *call, int32_t name)
{
    struct open_retries *retries = retries_of(session);
    HOLD(&retries->mutex);
    struct open_retry *retry = find_locked(session, call);

    if (!retry || name == NO_NAME)
        return;
    const uint64_t until_ns = retry->until_ns;
    retry->name = name;
    fcond_wake_all(&retries->changed);
    while (retries->removals[name] > 0 && env_now_ns() < until_ns)
        wait_locked(retries, call, until_ns);
}

/* name: the one that the request has removed. */
static void end_request(const struct session *session, const struct call *call, enum fop op,
                        int32_t name, int ret)
{
    struct open_retries *retries = retries_of(session);
    const bool is_absent = ret == -ESTALE || ret == -ENOENT;
    const bool ends_retry = name != NO_NAME || op == FOP_OPEN || op == FOP_CREATE;
    const bool begins_retry = op == FOP_OPEN && is_absent && may_retry(session, call);

    if (name != NO_NAME) {
        assert(retries->removals[name] > 0);
        retries->removals[name]--;
    }
    if (!ends_retry && !(op == FOP_LOOKUP && is_absent))
        return;
    if (!begins_retry && env_now_ns() >= retries->until_ns)
        return;
    HOLD(&retries->mutex);
    struct open_retry *retry = may_retry(session, call) ? find_locked(session, call) : NULL;
    if (retry && ends_retry)
        retry->until_ns = 0;
    else if (retry) /* Linux looks the name up once more, under the lock that a removal holds */
        retry->name = NO_NAME;
    if (begins_retry)
        add_locked(session, call);
    fcond_wake_all(&retries->changed);
}

int open_retries_stage(struct session *session, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    const struct lookup_args *lookup = args;
    const int32_t name = removed_name(op, args);

    if (name != NO_NAME)
        begin_removal(session, call, name);
    else if (op == FOP_LOOKUP && may_retry(session, call) &&
             env_now_ns() < retries_of(session)->until_ns)
        begin_lookup(session, call, name_index(lookup->parent, lookup->name));
    const int ret = stage_next(STAGE_OPEN_RETRIES, session, call, op, args, reply);
    end_request(session, call, op, name, ret);
    return ret;
}
