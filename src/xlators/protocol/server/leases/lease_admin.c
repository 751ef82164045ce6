/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/leases/lease_admin.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "fop/path_xattrs.h"
#include "graph/leases/lease_table.h"
#include "xlators/protocol/server/session.h"

#define RECALL_TIMEOUT_NS (3 * NS_PER_S)
/* Long enough for the change that follows a recall to reach the brick and its clients. */
#define SUSPENSION_NS (10 * NS_PER_S)

enum {
    HOLDERS_NAMED_MAX = 16,
};

static const char *access_name(unsigned rights)
{
    if (!(rights & BYPASS_WRITE))
        return "read";
    return rights & BYPASS_READ ? "read-write" : "write";
}

static json_t *file_name(struct xlator *xl, const gfid_t *gfid)
{
    static const char key[] = GFID_PATH_XATTR;
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    const struct getxattr_args args = { .inode = inode, .name = key };
    struct getxattr_reply reply = {};
    struct call call = {};
    char text[UUID_TEXT_SIZE];
    json_t *name = NULL;

    if (inode && fop_getxattr(first_child(xl), &call, &args, &reply) >= 0)
        name = json_string(dict_get_str(reply.dict, key));
    getxattr_reply_fini(&reply);
    return name ? name : json_sprintf("<gfid:%s>", gfid_format(gfid, text));
}

static json_t *describe(struct xlator *xl, const struct lease_info *lease)
{
    return json_pack("{s:o, s:s, s:i, s:i, s:b}", "file", file_name(xl, &lease->gfid), "access",
                     access_name(lease->rights), "holder", lease->holder_pid, "opener",
                     lease->opener_pid, "passthrough", (lease->rights & BYPASS_PINNED) != 0);
}

int lease_admin_recall(struct xlator *xl, const json_t *request, json_t *answer)
{
    struct server *server = xl->state;
    bool is_all = json_is_true(json_object_get(request, "readers"));
    const struct lease_filter filter = { .rights = is_all ? BYPASS_ALL : BYPASS_WRITE };
    struct lease_info leases[HOLDERS_NAMED_MAX];
    uint64_t earlier_until_ns = server->suspended_until_ns;
    unsigned earlier_rights = env_now_ns() < earlier_until_ns ? server->suspended_rights : 0;
    unsigned count = 0;

    server->suspended_rights = earlier_rights | filter.rights;
    server->suspended_until_ns = UINT64_MAX;
    if (lease_table_recall(&filter, env_now_ns() + RECALL_TIMEOUT_NS) < 0)
        count = lease_table_list(&filter, leases, HOLDERS_NAMED_MAX);
    server->suspended_until_ns = count > 0 ? earlier_until_ns : env_now_ns() + SUSPENSION_NS;

    json_t *named = json_array();
    for (unsigned i = 0; i < count && i < HOLDERS_NAMED_MAX; i++)
        json_array_append_new(named, describe(xl, &leases[i]));
    if (json_object_set_new(answer, "leases", named) < 0 ||
        json_object_set_new(answer, "outstanding", json_integer(count)) < 0)
        return -ENOMEM;
    return 0;
}

/* By gfid, because this report must not wait for the disk. */
void lease_admin_report_bars(json_t *answer)
{
    struct lease_info leases[HOLDERS_NAMED_MAX];
    const struct lease_filter barring = { .is_barring = true, .with_lock_files = true };
    const unsigned count = lease_table_list(&barring, leases, HOLDERS_NAMED_MAX);
    json_t *bars = count ? json_array() : NULL;
    char gfid[UUID_TEXT_SIZE];

    for (unsigned i = 0; i < count && i < HOLDERS_NAMED_MAX; i++)
        json_array_append_new(bars,
                              json_pack("{s:s, s:i}", "gfid", gfid_format(&leases[i].gfid, gfid),
                                        "opener", leases[i].opener_pid));
    if (bars)
        json_object_set_new(answer, "barred-files", bars);
}

static const char *state_name(const struct lease_info *lease)
{
    if (lease->is_barring)
        return "barring";
    if (!lease->has_holder)
        return "detached";
    return lease->is_recalled ? "recalled" : "granted";
}

void lease_admin_dump(struct dump *dump)
{
    const struct lease_filter all = {};
    unsigned max = lease_table_count(&all);
    AUTO_FREE struct lease_info *leases = max ? calloc(max, sizeof(*leases)) : NULL;
    unsigned count = leases ? lease_table_list(&all, leases, max) : 0;

    dump_value(dump, "direct-leases", "%u", max);
    for (unsigned i = 0; i < count && i < max; i++) {
        const struct lease_info *lease = &leases[i];
        char key[32];
        char gfid[UUID_TEXT_SIZE];
        snprintf(key, sizeof(key), "direct-lease[%u]", i);
        dump_value(dump, key, "gfid=%s, access=%s, kind=%s, holder=%d, opener=%d, state=%s",
                   gfid_format(&lease->gfid, gfid), access_name(lease->rights),
                   lease->rights & BYPASS_PINNED ? "passthrough" : "descriptor", lease->holder_pid,
                   lease->opener_pid, state_name(lease));
    }
}
