/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The retention of single files, in GlusterFS's xattrs (docs/translators/features-worm.md).
 *
 * A brick stores a state only within a creation or a SETATTR, which all replicas receive. That an
 * idle file is committed, and that a retention has ended, follows from replicated times. Each
 * brick also counts the period itself, so that its own clock cannot end it. */
#include <errno.h>
#include <inttypes.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "graph/brick_age.h"
#include "xlators/features/worm/worm.h"

enum {
    STATE_COMMITTED = 1,
    STATE_RETAINED = 2,
    STATE_ENTERPRISE = 8,
    WRITE_BITS = 0222,
};

/* The client's time is the same on all bricks, so they agree. It counts only if it is near ours. */
int64_t retention_now(const struct call *call)
{
    const uint64_t own_s = (uint64_t)env_wallclock().tv_sec;
    const uint64_t skew_s = MAX(own_s, call->ctime_sec) - MIN(own_s, call->ctime_sec);

    return (int64_t)(call->ctime_sec && skew_s <= RETENTION_SKEW_S_MAX ? call->ctime_sec : own_s);
}

bool retention_holds(const struct worm_request *request, const struct protection *protection)
{
    return protection->is_committed &&
           request->now_s < MAX(protection->until_s, protection->counted_s);
}

bool retention_owns_xattr(const char *name)
{
    return strcmp(name, WORM_STATE_XATTR) == 0 || strcmp(name, WORM_START_XATTR) == 0 ||
           strcmp(name, WORM_TERMS_XATTR) == 0 || strcmp(name, WORM_FILE_XATTR) == 0 ||
           strcmp(name, WORM_CARRIED_XATTR) == 0;
}

int64_t retention_time_add(int64_t time_s, int64_t span_s)
{
    int64_t sum;

    return ckd_add(&sum, time_s, span_s) ? INT64_MAX : sum;
}

static struct retention_terms terms_of_volume(const struct worm *worm)
{
    return (struct retention_terms){ worm->is_enterprise ? STATE_ENTERPRISE : 0, worm->retention_s,
                                     worm->auto_commit_s };
}

/* Leaves *terms as it is if the text is missing or damaged. */
static bool terms_parse(const char *text, struct retention_terms *terms)
{
    int64_t numbers[3];
    char *end;

    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++, text = end + 1) {
        if (!text || *text < '0' || *text > '9')
            return false;
        numbers[i] = strtoll(text, &end, 10);
        if (*end != (i + 1 < ARRAY_SIZE(numbers) ? '/' : '\0'))
            return false;
    }
    *terms = (struct retention_terms){ numbers[0], numbers[1], numbers[2] };
    return true;
}

static int terms_put(struct dict *xattrs, const char *name, struct retention_terms terms)
{
    char text[64];

    snprintf(text, sizeof(text), "%" PRId64 "/%" PRId64 "/%" PRId64, terms.flags, terms.period_s,
             terms.auto_commit_s);
    return dict_set_str(xattrs, name, text);
}

static int64_t start_of(const struct protection *protection)
{
    return retention_time_add(protection->until_s, -protection->terms.period_s);
}

/* No write can have left an mtime after the ctime, and only a wrong clock one far in the future. */
static int64_t written_at(const struct worm_request *request, const struct protection *protection)
{
    const struct iatt *stat = &protection->stat;
    const int64_t latest_s = retention_time_add(request->now_s + RETENTION_SKEW_S_MAX,
                                                protection->terms.auto_commit_s);

    return stat->mtime.sec > retention_time_add(stat->ctime.sec, RETENTION_SKEW_S_MAX) ||
                   brick_age_correct(request->xl, stat->mtime.sec) > latest_s
               ? 0
               : stat->mtime.sec;
}

/* Either clock commits the file, and only both release it. */
static void idleness_derive(const struct worm_request *request, int64_t start_s,
                            struct protection *protection)
{
    const struct retention_terms *terms = &protection->terms;
    const int64_t used_s = MAX(start_s, written_at(request, protection));
    const int64_t commit_s = retention_time_add(used_s, terms->auto_commit_s);
    const int64_t counted_s = retention_time_add(brick_age_correct(request->xl, used_s),
                                                 terms->auto_commit_s);

    protection->is_committed = terms->auto_commit_s > 0 &&
                               request->now_s > MIN(commit_s, counted_s);
    protection->until_s = retention_time_add(commit_s, terms->period_s);
    protection->counted_s = retention_time_add(counted_s, terms->period_s);
}

static void dates_derive(const struct worm_request *request, const struct dict *xattrs,
                         struct protection *protection)
{
    struct retention_terms *terms = &protection->terms;
    int64_t start_s;

    *terms = terms_of_volume(request->worm);
    if (dict_get(xattrs, WORM_STATE_XATTR)) {
        const bool is_valid = terms_parse(dict_get_str(xattrs, WORM_STATE_XATTR), terms);
        protection->is_committed = true;
        if (is_valid && !(terms->flags & STATE_RETAINED))
            return;
        protection->until_s = protection->stat.atime.sec;
        if (terms->period_s > 0)
            protection->counted_s = retention_time_add(brick_age_correct(request->xl,
                                                                         start_of(protection)),
                                                       terms->period_s);
        return;
    }
    if (dict_get_int(xattrs, WORM_START_XATTR, &start_s) < 0)
        return;
    terms_parse(dict_get_str(xattrs, WORM_TERMS_XATTR), terms);
    protection->has_start = true;
    idleness_derive(request, start_s, protection);
}

void retention_derive(const struct worm_request *request, const struct dict *xattrs,
                      struct protection *protection)
{
    dates_derive(request, xattrs, protection);
    protection->was_carried = dict_get(xattrs, WORM_CARRIED_XATTR);
    protection->counted_s = MAX(protection->counted_s, copies_counted_until(request->xl, xattrs));
}

static int start_put(struct dict *xattrs, int64_t start_s)
{
    char text[24];

    snprintf(text, sizeof(text), "%" PRId64, start_s);
    return dict_set_str(xattrs, WORM_START_XATTR, text);
}

/* The file keeps today's options, so that no later change of them can release it. */
int retention_create(const struct worm_request *request)
{
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(request->op, request->args));
    union fop_args args;

    if (!xdata)
        return -ENOMEM;
    memcpy(&args, request->args, fop_info[request->op].args_size);
    *fop_args_xdata(request->op, &args) = xdata;
    int ret = start_put(xdata, request->now_s) ?: dict_set_str(xdata, WORM_FILE_XATTR, "1");
    ret = ret ?: terms_put(xdata, WORM_TERMS_XATTR, terms_of_volume(request->worm));
    return ret ?: worm_forward(request, &args);
}

int worm_store_xattrs(const struct worm_request *request, struct inode *inode, struct dict *xattrs)
{
    struct setxattr_reply out = { 0 };
    struct call root = worm_own_call(request);
    const int ret = fop_setxattr(first_child(request->xl), &root,
                                 &(struct setxattr_args){ .inode = inode, .dict = xattrs }, &out);

    setxattr_reply_fini(&out);
    return ret;
}

static int state_store(const struct worm_request *request, struct inode *inode,
                       struct retention_terms terms)
{
    AUTO(dict) xattrs = dict_new();

    terms.flags |= STATE_COMMITTED | STATE_RETAINED;
    const int ret = xattrs ? terms_put(xattrs, WORM_STATE_XATTR, terms) : -ENOMEM;
    return ret ?: worm_store_xattrs(request, inode, xattrs);
}

/* An mtime that a program has set, as `cp -a` does, says nothing about the last write. */
static int idleness_restart(const struct worm_request *request, struct inode *inode)
{
    AUTO(dict) xattrs = dict_new();
    const int ret = xattrs ? start_put(xattrs, request->now_s) : -ENOMEM;

    return ret ?: worm_store_xattrs(request, inode, xattrs);
}

/* A committed file can only lose its write bits, and get another date. */
static bool is_permitted(const struct protection *file, const struct iatt *to, int32_t valid)
{
    const struct iatt *stat = &file->stat;
    const bool may_shorten = !(file->terms.flags & STATE_ENTERPRISE);

    if ((valid & VALID_SIZE) || ((valid & VALID_UID) && to->uid != stat->uid) ||
        ((valid & VALID_GID) && to->gid != stat->gid) ||
        ((valid & VALID_MTIME) && iatt_time_compare(to->mtime, stat->mtime) != 0))
        return false;
    if ((valid & VALID_MODE) && (to->mode & 07777) != (stat->mode & 07777 & ~(uint32_t)WRITE_BITS))
        return false;
    return !(valid & VALID_ATIME) || to->atime.sec >= file->until_s ||
           (may_shorten && to->atime.sec >= stat->mtime.sec);
}

int retention_setattr(const struct worm_request *request, struct inode *inode,
                      const struct protection *protection)
{
    union fop_args args;
    struct iatt *to = request->op == FOP_SETATTR ? &args.setattr.stat : &args.fsetattr.stat;
    int32_t *valid = request->op == FOP_SETATTR ? &args.setattr.valid : &args.fsetattr.valid;

    memcpy(&args, request->args, fop_info[request->op].args_size);
    if (protection->is_committed && !is_permitted(protection, to, *valid))
        return -EROFS;
    const bool seals = (*valid & VALID_MODE) && !(to->mode & WRITE_BITS);
    const bool sets_date = protection->is_committed && (*valid & VALID_ATIME);
    /* It copies the state. Only the pool's own healers can bring an earlier date: copies.c. */
    if (request->call->pid == PID_SELF_HEAL)
        return sets_date && to->atime.sec < protection->stat.atime.sec
                   ? -EROFS
                   : worm_forward(request, &args);
    if (!seals && !sets_date) {
        const bool restarts = (*valid & VALID_MTIME) && protection->has_start &&
                              !protection->is_committed;
        const int ret = worm_forward(request, &args);
        return ret >= 0 && restarts ? idleness_restart(request, inode) : ret;
    }

    const bool is_retained = retention_holds(request, protection);
    struct retention_terms terms = is_retained ? protection->terms : terms_of_volume(request->worm);
    if (!sets_date)
        to->atime = (struct iatt_time){ .sec = is_retained ? protection->until_s
                                                           : retention_time_add(request->now_s,
                                                                                terms.period_s) };
    /* An extension keeps its start, which the present clock might put too early. */
    const bool extends = is_retained && to->atime.sec >= protection->until_s;
    const int64_t from_s = MAX(extends ? start_of(protection) : request->now_s, 0);
    if (sets_date)
        terms.period_s = MAX(to->atime.sec, from_s) - from_s;
    *valid |= VALID_ATIME;
    int ret = worm_forward(request, &args);
    if (ret >= 0)
        ret = state_store(request, inode, terms);
    return ret >= 0 && protection->was_carried && !extends ? copies_forget(request, inode) : ret;
}
