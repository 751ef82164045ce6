/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd and gsyncd both know of geo-replication (docs/spec/mortar-geo-replication.md). */
#pragma once

#include "rpc/json_fields.h"

#define GSYNCD_VERB "gsyncd" /* the first argument of glusterfs */
#define GEO_DIR "geo-replication"
/* In a session's directory, each followed by the primary volume's id. */
#define GEO_KEY_PREFIX "key-"
#define GEO_STATE_PREFIX "state-"
/* What `gsyncd authorize` prints before the secondary volume's id. */
#define GEO_AUTHORIZED "Authorized for volume id "
/* What a session's key may ask for besides the agent, and the answers. */
#define GEO_REVOKE GSYNCD_VERB " revoke"
#define GEO_REVOKED "The session's keys are removed"
#define GEO_ADD_KEYS GSYNCD_VERB " add-keys"
#define GEO_KEYS_ADDED "The keys are added"
#define GEO_PROBE GSYNCD_VERB " probe"
#define GEO_PROBED "The volume can keep recovery points"
/* Ends the agent's refusal of a former primary. */
#define GEO_PROMOTED_SINCE ": it has been promoted"
/* Follows the path of glusterd's socket to give the one for unprivileged accounts. */
#define GEO_BROKER_SUFFIX ".broker"

/* For printf: "[USER@]HOST::VOLUME" of a session or a request. */
#define GEO_URL "%s%s%s::%s"
#define GEO_URL_PARTS(session)                                                                     \
    geo_is_root(session) ? "" : geo_user(session), geo_is_root(session) ? "" : "@",                \
        field_text(session, "host"), field_text(session, "secondary")

#define GEO_POINT_COMMAND "geo-point" /* of glusterd: docs/spec/mortar-recovery-points.md */
#define GEO_AUTO_INTERVAL "auto"

enum {
    GEO_AUTO_INTERVAL_S = 300 /* its least */
};

static inline bool geo_succeeded(const json_t *reply)
{
    return command_number(reply, "ret", -1) == 0;
}

/* Whether a recovery point equals the primary's snapshot. */
static inline bool geo_point_is_complete(const json_t *point)
{
    return command_number(point, "failures", -1) == 0 &&
           json_is_false(json_object_get(point, "holds-deletes"));
}

/* These return new arrays of strings, or NULL without memory. */
json_t *geo_words(const char *text);
/* The secondary's hosts, the named one first. */
json_t *geo_hosts(const json_t *session);
/* The ssh command that uses the session's key. settings: as from glusterd's geo-settings. */
json_t *geo_ssh_words(const json_t *settings, const char *host, const char *command);

/* The caller frees it; the strings stay those of `words`. NULL for NULL. */
char **geo_argv(const json_t *words);
/* The account on the secondary. */
const char *geo_user(const json_t *session);
bool geo_is_root(const json_t *session);
