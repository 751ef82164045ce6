/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/log_message.h"

#include <errno.h>
#include <string.h>

#include "rpc/command.h"

/* --- encoding --------------------------------------------------------------------------------- */

static json_t *with_position(const char *type, raft_term term, raft_index index,
                             raft_term index_term)
{
    return json_pack("{s:s, s:I, s:I, s:I}", "type", type, "term", (json_int_t)term, "index",
                     (json_int_t)index, "index-term", (json_int_t)index_term);
}

static json_t *append_encode(const struct raft_append_entries *in, const struct log_state *state)
{
    json_t *json = with_position("append", in->term, in->prev_log_index, in->prev_log_term);

    assert(in->prev_log_index >= state->base);
    json_object_set_new(json, "commit", json_integer((json_int_t)in->leader_commit));
    json_object_set_new(json, "entries",
                        log_entries_slice(state->entries, in->prev_log_index - state->base,
                                          in->n_entries));
    return json;
}

/* libraft leaves last_log_index undefined when it rejects an old term. */
static json_t *result_encode(const struct raft_append_entries_result *in,
                             const struct log_state *state)
{
    return json_pack("{s:s, s:I, s:I, s:I}", "type", "append-result", "term", (json_int_t)in->term,
                     "rejected", (json_int_t)in->rejected, "index",
                     (json_int_t)MIN(in->last_log_index, log_last(state)));
}

json_t *log_message_encode(const struct raft_message *message, const struct log_state *state)
{
    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        return append_encode(&message->append_entries, state);
    case RAFT_APPEND_ENTRIES_RESULT:
        return result_encode(&message->append_entries_result, state);
    case RAFT_REQUEST_VOTE:
        return with_position("vote", message->request_vote.term,
                             message->request_vote.last_log_index,
                             message->request_vote.last_log_term);
    case RAFT_REQUEST_VOTE_RESULT:
        return json_pack("{s:s, s:I, s:b}", "type", "vote-result", "term",
                         (json_int_t)message->request_vote_result.term, "granted",
                         message->request_vote_result.vote_granted);
    default:
        assert(message->type == RAFT_INSTALL_SNAPSHOT);
        return with_position("snapshot", message->install_snapshot.term,
                             message->install_snapshot.last_index,
                             message->install_snapshot.last_term);
    }
}

/* --- decoding --------------------------------------------------------------------------------- */

struct decoder {
    const json_t *json;
    bool is_valid;
};

static uint64_t number(struct decoder *decoder, const char *key, uint64_t min, uint64_t max)
{
    uint64_t value = (uint64_t)command_number(decoder->json, key, -1);

    decoder->is_valid &= value >= min && value <= max;
    return value;
}

static void append_decode(struct decoder *decoder, raft_term term, struct raft_append_entries *out)
{
    const json_t *entries = json_object_get(decoder->json, "entries");

    out->term = term;
    out->prev_log_index = number(decoder, "index", 1, LOG_NUMBER_MAX);
    out->prev_log_term = number(decoder, "index-term", 1, term);
    out->leader_commit = number(decoder, "commit", 1, LOG_NUMBER_MAX);
    out->n_entries = (unsigned)json_array_size(entries);
    decoder->is_valid &= json_array_size(entries) <= LOG_MESSAGE_ENTRIES_MAX &&
                         log_entries_are_valid(entries, out->prev_log_term, term);
}

int log_message_decode(const json_t *json, struct raft_message *ret_message)
{
    struct decoder decoder = { json, true };
    struct raft_message *out = memset(ret_message, 0, sizeof(*ret_message));
    const char *type = command_text(json, "type", "");
    raft_term term = number(&decoder, "term", 1, LOG_NUMBER_MAX);

    if (strcmp(type, "append") == 0) {
        out->type = RAFT_APPEND_ENTRIES;
        append_decode(&decoder, term, &out->append_entries);
    } else if (strcmp(type, "append-result") == 0) {
        out->type = RAFT_APPEND_ENTRIES_RESULT;
        out->append_entries_result.term = term;
        out->append_entries_result.rejected = number(&decoder, "rejected", 0, LOG_NUMBER_MAX);
        out->append_entries_result.last_log_index = number(&decoder, "index", 0, LOG_NUMBER_MAX);
    } else if (strcmp(type, "vote") == 0) {
        out->type = RAFT_REQUEST_VOTE;
        out->request_vote.term = term;
        out->request_vote.last_log_index = number(&decoder, "index", 1, LOG_NUMBER_MAX);
        out->request_vote.last_log_term = number(&decoder, "index-term", 1, term);
    } else if (strcmp(type, "vote-result") == 0) {
        out->type = RAFT_REQUEST_VOTE_RESULT;
        out->request_vote_result.term = term;
        out->request_vote_result.vote_granted = command_truth(json, "granted");
    } else if (strcmp(type, "snapshot") == 0 && command_text(json, "snapshot", NULL)) {
        out->type = RAFT_INSTALL_SNAPSHOT;
        out->install_snapshot.term = term;
        out->install_snapshot.last_index = number(&decoder, "index", 1, LOG_NUMBER_MAX);
        out->install_snapshot.last_term = number(&decoder, "index-term", 1, term);
    } else {
        return -EBADMSG;
    }
    return decoder.is_valid ? 0 : -EBADMSG;
}
