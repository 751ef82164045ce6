/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/refusals.h"

#include <stdio.h>
#include <string.h>

#include "core/sync.h"
#include "rpc/json_fields.h"

#define MINUTE_NS (60 * NS_PER_S)

static const struct {
    const char *name, *text;
} reasons[REFUSAL_REASONS] = {
    [REFUSAL_HOST] = { "host", "" },
    [REFUSAL_USER] = { "user", " from a port above 1023, as programs do that are not root" },
    [REFUSAL_UNRESOLVED] = { "unresolved", " while no name server answers for its lists of hosts" },
    [REFUSAL_GLUSTERFS] = { "glusterfs", " with GlusterFS's client, which can lose data there. "
                                         "Install Mortar's client, or accept that risk" },
    [REFUSAL_SERVER_USER] = { "server-user", "" },
    [REFUSAL_KEY] = { "key", " without a key for it" },
    [REFUSAL_NFS_HOST] = { "nfs-host", " over NFS" },
    [REFUSAL_NFS_PORT] = { "nfs-port", " over NFS from a port above 1023" },
    [REFUSAL_NFS_EXPORT] = { "nfs-export", " over NFS at that path" },
};

/* --- one refusal ------------------------------------------------------------------------------ */

struct refusal refusal_from(enum refusal_reason reason, const char *volume,
                            const struct env_address *peer)
{
    struct refusal refusal = { .reason = reason };

    snprintf(refusal.volume, sizeof(refusal.volume), "%s", volume ?: "");
    address_host(peer, refusal.address);
    return refusal;
}

void refusal_describe(const struct refusal *refusal, char *text, size_t size)
{
    if (refusal->reason == REFUSAL_SERVER_USER)
        snprintf(text, size, "User %s of this server may not mount %s.", refusal->user,
                 refusal->volume);
    else
        snprintf(text, size, "%s may not mount %s%s.", refusal->address, refusal->volume,
                 reasons[refusal->reason].text);
}

void refusal_command(const struct refusal *refusal, char *text, size_t size)
{
    assert(refusal->reason <= REFUSAL_SERVER_USER);
    if (refusal->reason == REFUSAL_SERVER_USER)
        snprintf(text, size, "groupadd -rf " LOGIN_GROUP " && usermod -aG " LOGIN_GROUP " %s",
                 refusal->user);
    else if (refusal->reason == REFUSAL_GLUSTERFS)
        snprintf(text, size, "gluster volume set %s auth.glusterfs-clients on", refusal->volume);
    else
        snprintf(text, size, "gluster volume allow %s %s%s", refusal->volume, refusal->address,
                 refusal->reason == REFUSAL_USER ? " any-user" : "");
}

void refusal_explain(const struct refusal *refusal, char *text, size_t size)
{
    char sentence[REFUSAL_TEXT_SIZE / 2], command[REFUSAL_TEXT_SIZE / 2];

    refusal_describe(refusal, sentence, sizeof(sentence));
    refusal_command(refusal, command, sizeof(command));
    snprintf(text, size, "%s %s, run: %s", sentence,
             refusal->reason == REFUSAL_SERVER_USER
                 ? "To give that user root's access to all volumes"
                 : "On a server",
             command);
}

bool refusal_of_json(const json_t *row, struct refusal *ret_refusal)
{
    struct refusal refusal = { 0 };

    while (refusal.reason < REFUSAL_REASONS &&
           !field_is(row, "reason", reasons[refusal.reason].name))
        refusal.reason++;
    snprintf(refusal.volume, sizeof(refusal.volume), "%s", field_text(row, "volume"));
    snprintf(refusal.address, sizeof(refusal.address), "%s", field_text(row, "address"));
    snprintf(refusal.user, sizeof(refusal.user), "%s", field_text(row, "user"));
    *ret_refusal = refusal;
    return refusal.reason < REFUSAL_REASONS;
}

/* --- the latest ------------------------------------------------------------------------------- */

void refusals_init(struct refusals *refusals)
{
    *refusals = (struct refusals){ .mutex = PTHREAD_MUTEX_INITIALIZER };
}

static bool is_same(const struct refusal *a, const struct refusal *b)
{
    return a->reason == b->reason && strcmp(a->address, b->address) == 0 &&
           strcmp(a->volume, b->volume) == 0 && strcmp(a->user, b->user) == 0;
}

/* Its own row, or else the oldest. */
static struct refusal_row *row_take_locked(struct refusals *refusals, const struct refusal *refusal)
{
    struct refusal_row *oldest = refusals->rows;

    for (struct refusal_row *row = oldest; row < refusals->rows + REFUSAL_ROWS; row++) {
        if (is_same(&row->refusal, refusal))
            return row;
        if (row->shown_until_ns < oldest->shown_until_ns)
            oldest = row;
    }
    *oldest = (struct refusal_row){ .refusal = *refusal };
    return oldest;
}

bool refusals_note(struct refusals *refusals, const struct refusal *refusal)
{
    const uint64_t now_ns = env_now_ns();
    HOLD(&refusals->mutex);
    struct refusal_row *row = row_take_locked(refusals, refusal);

    row->shown_until_ns = now_ns + REFUSAL_SHOWN_S * NS_PER_S;
    if (now_ns >= refusals->minute_end_ns) {
        refusals->minute_end_ns = now_ns + MINUTE_NS;
        refusals->lines = 0;
    }
    if (now_ns < row->quiet_until_ns || refusals->lines == REFUSAL_LINES_PER_MINUTE)
        return false;
    row->quiet_until_ns = now_ns + MINUTE_NS;
    refusals->lines++;
    return true;
}

bool refusals_include(struct refusals *refusals, enum refusal_reason reason)
{
    const uint64_t now_ns = env_now_ns();
    HOLD(&refusals->mutex);

    for (unsigned i = 0; i < REFUSAL_ROWS; i++)
        if (now_ns < refusals->rows[i].shown_until_ns && refusals->rows[i].refusal.reason == reason)
            return true;
    return false;
}

void refusals_forget(struct refusals *refusals, const char *volume)
{
    HOLD(&refusals->mutex);

    for (unsigned i = 0; i < REFUSAL_ROWS; i++)
        if (!volume || strcmp(refusals->rows[i].refusal.volume, volume) == 0)
            refusals->rows[i] = (struct refusal_row){ 0 };
}

void refusals_report(struct refusals *refusals, json_t *object)
{
    const uint64_t now_ns = env_now_ns();
    json_auto_t *list = json_array();
    HOLD(&refusals->mutex);

    for (unsigned i = 0; i < REFUSAL_ROWS; i++) {
        const struct refusal *refusal = &refusals->rows[i].refusal;
        if (now_ns < refusals->rows[i].shown_until_ns)
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s*}", "volume",
                                                  refusal->volume, "address", refusal->address,
                                                  "reason", reasons[refusal->reason].name, "user",
                                                  *refusal->user ? refusal->user : NULL));
    }
    if (json_array_size(list) > 0)
        field_put(object, "refusals", TAKE(list));
}
