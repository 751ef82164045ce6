/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `pool add-address` and `pool remove-address`. */
#include <errno.h>

#include "mgmt/base/address.h"
#include "mgmt/features/floating/state.h"
#include "rpc/json_fields.h"

enum {
    HOLDER_WAIT_S = 20
};

struct addition {
    struct change change;
    struct floating_record record;
};

static int argument_parse(struct change *change, struct floating_record *ret_record)
{
    const char *text = field_text(change->request, "address");

    if (floating_record_parse(text, ret_record) == 0)
        return 0;
    return refuse(change, "'%s' is not an address such as 192.0.2.10/24 or 2001:db8::10/64", text);
}

/* Not the network's own or broadcast address, and not a link-local one, which needs a scope. */
static bool is_host_address(const struct floating_record *record)
{
    const struct env_ip *ip = &record->ip;
    unsigned ones = 0;

    for (unsigned bit = record->prefix; bit < 8U * ip->size; bit++)
        ones += ip->bytes[bit / 8] >> (7 - bit % 8) & 1;
    if (ip->family == AF_INET6)
        return ones > 0 && !(ip->bytes[0] == 0xfe && (ip->bytes[1] & 0xc0) == 0x80);
    return ones > 0 && ones < 32 - record->prefix;
}

/* A server that is down cannot defend its addresses. */
static int names_check(struct change *change, const char *address)
{
    const struct config *config = change->next;
    json_auto_t *names = json_object();

    for (unsigned i = 0; i < config->members.count; i++)
        for (unsigned j = 0; j < config->members.list[i].name_count; j++)
            field_put(names, config->members.list[i].names[j], NULL);
    for (unsigned i = 0; i < config->volume_count; i++)
        for (unsigned j = 0; j < config->volumes[i]->brick_count; j++)
            field_put(names, config->volumes[i]->bricks[j].host, NULL);
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at))
        if (hosts_share_address(address, json_object_iter_key(at)))
            return refuse(change, "%s is in use by server %s", address, json_object_iter_key(at));
    return 0;
}

static int survey_check(struct change *change, const struct floating_record *record,
                        const json_t *survey)
{
    unsigned attached = 0;

    for (size_t i = 0; i < json_array_size(survey); i++) {
        const json_t *reply = json_array_get(survey, i);
        const int obstacle = (int)command_number(reply, "obstacle", ENETUNREACH);
        if (obstacle == EADDRINUSE)
            return refuse(change, "%s is in use. Choose an address that no host has", record->name);
        if (obstacle && obstacle != ENETUNREACH && obstacle != ENOTCONN && obstacle != ENOLINK)
            return refuse(change, "Server %s cannot hold %s: %s", field_text(reply, "host"),
                          record->name, holder_explain(-obstacle));
        attached += obstacle != ENETUNREACH;
    }
    if (attached == 0)
        return refuse(change,
                      "%s/%u is on no server's network. A server needs an Ethernet interface with "
                      "an address of that network, and the same prefix length",
                      record->name, record->prefix);
    if (attached == 1)
        change_note(change, "Only one server is on that network now, so the address cannot move.");
    if (change->next->members.count == 2)
        change_note(change, "The address needs a majority: it is lost while either of the two "
                            "servers is down. Add a third server or a witness.");
    return 0;
}

static int add_prepare(struct change *change)
{
    struct floating_record *record = &container_of(change, struct addition, change)->record;
    int ret = argument_parse(change, record);

    if (ret < 0)
        return ret;
    if (!record->prefix || record->prefix == 8U * record->ip.size)
        return refuse(change, "Give the prefix length of the servers' network, as in %s/%d",
                      record->name, record->ip.family == AF_INET ? 24 : 64);
    if (!is_host_address(record))
        return refuse(change, "%s/%u is a network, broadcast or link-local address", record->name,
                      record->prefix);
    if (floating_record_get(change->next, record->name, record))
        return refuse(change, "%s is already a floating address of this pool", record->name);
    if (floating_list_load(change->next).count == FLOATING_ADDRESSES_MAX)
        return refuse(change, "A pool can have at most %d floating addresses",
                      FLOATING_ADDRESSES_MAX);
    ret = names_check(change, record->name);
    if (ret < 0)
        return ret;
    json_auto_t *survey = assign_survey(change->glusterd, record, true);
    if (!assign_choose(change->next, survey, record))
        change_note(change, "No server holds it until NFS runs: set nfs.disable off on a volume.");
    return survey_check(change, record, survey) ?: floating_record_put(change->next, record);
}

static bool has_holder(struct glusterd *glusterd, const struct floating_record *record)
{
    json_auto_t *survey = assign_survey(glusterd, record, false);

    for (size_t i = 0; i < json_array_size(survey); i++)
        if (command_truth(json_array_get(survey, i), "holds"))
            return true;
    return false;
}

/* So that clients can mount it when the command returns. */
static void holder_await(struct addition *addition)
{
    const uint64_t until_ns = env_now_ns() + HOLDER_WAIT_S * NS_PER_S;

    while (!has_holder(addition->change.glusterd, &addition->record)) {
        if (env_now_ns() > until_ns) {
            change_note(&addition->change, "No server holds it yet. See 'gluster health'.");
            return;
        }
        env_sleep(ROUND_MS * NS_PER_MS);
    }
}

json_t *pool_add_address(const json_t *request, void *arg)
{
    struct addition addition = { .change = change_of(arg, request, NULL) };
    const int ret = change_run(&addition.change, add_prepare);

    if (ret == 0 && !gfid_is_null(&addition.record.node))
        holder_await(&addition);
    json_t *reply = change_answer(&addition.change, ret);
    change_fini(&addition.change);
    return reply;
}

static int remove_prepare(struct change *change)
{
    struct floating_record record = { 0 };
    const int ret = argument_parse(change, &record);

    if (ret < 0)
        return ret;
    if (!floating_record_get(change->next, record.name, &record))
        return refuse(change, "%s is not a floating address of this pool", record.name);
    floating_record_drop(change->next, &record);
    return 0;
}

json_t *pool_remove_address(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    return change_answer(&change, change_run(&change, remove_prepare));
}
