/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal and rebalance copy the dates of a retention, which come from another brick's clock. So
 * they also bring the time that the source has yet to count. If the dates would end the retention
 * sooner, this brick stores that time and counts it. */
#include <inttypes.h>

#include "core/env.h"
#include "fop/fragments.h"
#include "fop/retention_left.h"
#include "graph/brick_age.h"
#include "xlators/features/worm/worm.h"

static int64_t left_of(const struct protection *protection, int64_t now_s)
{
    const int64_t whole_s = retention_time_add(protection->terms.period_s,
                                               protection->terms.auto_commit_s);

    return MIN(MAX(protection->counted_s, now_s) - now_s, whole_s);
}

int copies_report(const struct worm_request *request)
{
    struct lookup_reply *out = request->reply;
    struct protection protection;
    const int ret = worm_forward(request, request->args);

    if (ret < 0 || !S_ISREG(out->stat.mode) || !request->args->lookup.inode)
        return ret;
    const int read = protection_read(request, request->args->lookup.inode, NULL, &protection);
    if (read < 0 || !(protection.is_committed || protection.has_start))
        return read ?: ret;
    const struct retention_left left = { (uint64_t)left_of(&protection, env_wallclock().tv_sec),
                                         (uint64_t)MAX(protection.until_s, 0) };
    return words_put(&out->xdata, RETENTION_LEFT_KEY, &left, sizeof(left)) ?: ret;
}

int64_t copies_counted_until(struct xlator *xl, const struct dict *xattrs)
{
    const char *text = dict_get_str(xattrs, WORM_CARRIED_XATTR);
    char *end = NULL;
    const int64_t from_s = text ? strtoll(text, &end, 10) : 0;

    if (!text || *end != '/')
        return 0;
    return retention_time_add(brick_age_correct(xl, from_s), MAX(strtoll(end + 1, NULL, 10), 0));
}

int copies_forget(const struct worm_request *request, struct inode *inode)
{
    const struct removexattr_args in = { .inode = inode, .name = WORM_CARRIED_XATTR };
    struct call root = worm_own_call(request);
    struct removexattr_reply out = { 0 };
    const int ret = fop_removexattr(first_child(request->xl), &root, &in, &out);

    removexattr_reply_fini(&out);
    return ret == -ENODATA ? 0 : MIN(ret, 0);
}

int copies_receive(const struct worm_request *request)
{
    const int64_t now_s = env_wallclock().tv_sec;
    struct inode *inode = request->args->setattr.inode;
    struct protection protection;
    struct retention_left left;
    char text[48];

    if (words_get(request->args->setattr.xdata, RETENTION_LEFT_KEY, &left, sizeof(left)) < 0 ||
        left.left_s > INT64_MAX || left.until_s > INT64_MAX)
        return 0;
    int ret = protection_read(request, inode, NULL, &protection);
    if (ret < 0)
        return ret;
    const int64_t left_s = (int64_t)left.left_s;
    if (left_s == 0 || left_s - RETENTION_SKEW_S_MAX <= (int64_t)left.until_s - now_s)
        return protection.was_carried ? copies_forget(request, inode) : 0;

    AUTO(dict) xattrs = dict_new();
    snprintf(text, sizeof(text), "%" PRId64 "/%" PRId64, now_s, left_s);
    ret = xattrs ? dict_set_str(xattrs, WORM_CARRIED_XATTR, text) : -ENOMEM;
    return ret ?: MIN(worm_store_xattrs(request, inode, xattrs), 0);
}
