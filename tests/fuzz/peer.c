/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever a peer sends, and whatever the pool's files hold: no crash, and what is accepted is
 * consistent. One JSON text goes to each decoder. */
#include <stdlib.h>

#include "mgmt/pool/log_message.h"
#include "mgmt/pool/peer_parts.h"
#include "mgmt/store/store_peers.h"
#include "small_stack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_log_message(const json_t *json)
{
    struct raft_message message, again;
    struct log_state state = { .base = LOG_NUMBER_MAX };

    if (log_message_decode(json, &message) < 0)
        return;
    if (message.type == RAFT_APPEND_ENTRIES)
        state = (struct log_state){ .base = message.append_entries.prev_log_index,
                                    .entries = json_object_get(json, "entries") };
    json_auto_t *encoded = log_message_encode(&message, &state);
    json_object_set_new(encoded, "snapshot", json_string(""));
    assert(log_message_decode(encoded, &again) == 0 && again.type == message.type);
}

static void as_log_record(const json_t *json)
{
    json_auto_t *entries = json_pack("[[i, s], [i, s]]", 1, "a", 2, "b");
    struct log_state state = { .term = 2, .base = 1, .base_term = 1, .commit = 2 };

    state.entries = entries;
    if (log_state_update(&state, json) < 0)
        return;
    assert(state.commit >= 2 && state.commit <= log_last(&state));
    assert(strcmp(log_entry_text(json_array_get(entries, 0)), "a") == 0);
    assert(log_entries_are_valid(entries, 1, state.term));
}

static void as_members(const json_t *json)
{
    struct members members = { 0 }, again = { 0 };

    if (members_of_json(json, &members) == 0) {
        json_auto_t *encoded = members_to_json(&members);
        assert(members_of_json(encoded, &again) == 0 && members_equal(&members, &again));
    }
    members_fini(&members);
    members_fini(&again);
}

/* An array of parts, from two senders in turn. */
static void as_parts(const json_t *json)
{
    struct transfers transfers = { 0 };

    for (size_t i = 0; i < json_array_size(json); i++) {
        const json_t *part = json_array_get(json, i);
        json_auto_t *request = NULL;
        int ret = transfer_receive(&transfers, i % 2 ? "odd" : "even", part, &request);
        assert((request != NULL) == (ret == 0 && command_truth(part, "last")));
    }
    transfer_discard(&transfers, NULL);
}

static int one_input(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    AUTO(config) config = NULL;
    json_auto_t *json = NULL;
    struct peer_hello hello;
    struct member member;

    if (store_peer_parse(text, &member) == 0)
        assert(member.name_count > 0 && member.name_count <= MEMBER_NAMES_MAX);
    if (command_parse((const char *)data, size, &json) < 0)
        return 0;
    as_log_message(json);
    as_log_record(json);
    as_members(json);
    as_parts(json);
    if (peer_hello_of_json(json, &hello) == 0)
        assert(!gfid_is_null(&hello.node) && hello.log.error <= 0);
    if (pool_export_read(json, &config) == 0)
        assert(config->members.count <= MEMBERS_MAX);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
