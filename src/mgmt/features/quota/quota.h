/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterd's part in quotas: the command, and what it learns from the bricks. */
#pragma once

#include <stdio.h>

#include "mgmt/command/change.h"
#include "mgmt/config/records/quota.h"

/* A limited directory, a user or a group, over all bricks. */
struct quota_usage {
    struct quota_limit limit;
    char *path; /* escaped as by name_to_json; NULL: unknown */
    uint64_t bytes, files, dirs;
    int64_t correction[QUOTA_KINDS]; /* the largest that a brick's latest recount has made */
    bool is_complete;                /* a data brick of every set has replied */
    bool is_exact;                   /* and none that replied is recounting */
    bool is_settling;                /* a recount has just begun */
    bool is_missing;                 /* no brick that replied has the directory */
    bool is_gone;                    /* and all have replied */
};

struct quota_survey {
    struct quota_usage *list;
    size_t count;
    char refused[64]; /* a client that a brick has lately refused for being too old, or "" */
};
void quota_survey_fini(struct quota_survey *survey) nowait;
#define QUOTA_SURVEY __attribute__((cleanup(quota_survey_fini))) struct quota_survey

static inline uint64_t quota_used(const struct quota_usage *usage, enum quota_kind kind)
{
    return kind == QUOTA_BYTES ? usage->bytes : usage->files + usage->dirs;
}

/* survey.c */
/* Sends "ask" with `what` and the fields (taken) to every brick. Returns bricks_ask_all's array. */
json_t *quota_bricks_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                         json_t *fields, uint64_t until_ns);
/* limits: NULL for all of the volume. Paths cost a walk to the root for each. */
must_check int quota_survey(struct glusterd *glusterd, const struct volume *volume,
                            const struct quota_limits *limits, bool with_paths, uint64_t until_ns,
                            struct quota_survey *ret_survey);
/* The directory at a path from the volume's root. -ENOENT, -ENOTDIR, -ENOTCONN, -EIO. */
must_check int quota_resolve(struct glusterd *glusterd, const struct volume *volume,
                             const char *path, gfid_t *ret_gfid);
uint64_t quota_soft_value(const struct volume *volume, const struct quota_limit *limit,
                          enum quota_kind kind) nowait;

/* owner_survey.c */
enum {
    QUOTA_ALL_OWNERS = (1 << QUOTA_OWNER_TYPES) - 1,
};
struct owner_survey {
    struct quota_survey owners; /* without paths; the limits have the defaults filled in */
    struct quota_usage nobody;  /* the state of the bricks, with the figures of an absent owner */
    size_t corrected;           /* the most owners that a brick's latest recount has corrected */
    bool is_overflown;          /* a brick has more owners than it can count */
};
void owner_survey_fini(struct owner_survey *survey) nowait;
#define OWNER_SURVEY __attribute__((cleanup(owner_survey_fini))) struct owner_survey
/* Those that have files or a limit of their own. types: a bit for each enum quota_owner_type.
 * is_fresh: the bricks first read the files whose usage can drift. */
must_check int owner_survey(struct glusterd *glusterd, const struct volume *volume, unsigned types,
                            bool is_fresh, uint64_t until_ns, struct owner_survey *ret_survey);
/* The limits that apply to an owner. */
struct quota_limit owner_limit_of(const struct volume *volume, const gfid_t *gfid) nowait;

/* owner_listing.c */
/* The type in a request's "owner-type". -ENOENT: it is about directories. -EINVAL. */
must_check int owner_type_of(const json_t *request) nowait;
/* The owner at this place of its "ids". false: there is none, or the request is malformed. */
must_check bool owner_at(const json_t *request, size_t index, gfid_t *ret_gfid) nowait;
json_t *owner_list(struct glusterd *glusterd, const struct volume *volume, const json_t *request,
                   enum quota_kind kind);
/* Waits for the running recounts. Returns how many owners they corrected. -ETIMEDOUT. */
must_check int owners_await_recount(struct glusterd *glusterd, const struct volume *volume,
                                    uint64_t until_ns);

/* command.c */
command_fn volume_quota;

/* listing.c: list, list-objects and verify */
json_t *quota_list(struct glusterd *glusterd, const struct volume *volume, const json_t *paths,
                   enum quota_kind kind);
/* A row of a listing, without what it is about. */
json_t *quota_row(const struct volume *volume, const struct quota_usage *usage,
                  enum quota_kind kind) nowait;
json_t *quota_verify(struct glusterd *glusterd, const struct volume *volume);

/* shards.c */
enum {
    QUOTA_ERROR_SIZE = 512
};
/* Returns how many sharded files had a wrong usage. -ETIMEDOUT: it goes on. -EIO: see `error`. */
must_check int quota_shards_recount(struct glusterd *glusterd, const struct volume *volume,
                                    uint64_t until_ns, char error[QUOTA_ERROR_SIZE]);

/* takeover.c */
/* A prepare function: moves GlusterFS's limits into the configuration, unless that is done. */
must_check int quota_import(struct change *change);
/* Writes the list of limited directories that GlusterFS reads. */
must_check int quota_conf_write(const struct glusterd *glusterd, const struct volume *volume);

/* watch.c: the background fiber */
struct quota_watch;
must_check int quota_watch_start(struct glusterd *glusterd, struct quota_watch **ret_watch);
void quota_watch_stop(struct quota_watch *watch);
