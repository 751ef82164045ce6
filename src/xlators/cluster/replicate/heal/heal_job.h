/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/replicate keeps in a heal job (cluster/heal/heal_job.h), and its steps. Lock order:
 * healer, transaction (data, then metadata), placement. */
#pragma once

#include "cluster/heal/heal_daemon.h"
#include "xlators/cluster/replicate/heal/heal.h"

enum heal_policy {
    POLICY_NONE,
    POLICY_SIZE,
    POLICY_CTIME,
    POLICY_MTIME,
    POLICY_MAJORITY,
    POLICY_BRICK,
};

/* The changelog of one type on all bricks. */
struct heal_marks {
    uint32_t pending[REPLICAS_MAX][REPLICAS_MAX]; /* [i][j]: i accuses j */
    uint32_t dirty[REPLICAS_MAX];
};

struct heal_verdict {
    unsigned source;
    brick_set sinks;
    brick_set outranked;     /* sinks that are sources too, but not preferred ones */
    brick_set equals;        /* of dirty data: as good as the source, which they can outvote */
    brick_set rivals;        /* the other sources of dirty data, if they can outvote it too */
    brick_set omitted;       /* stale copies that are no sinks, because they are full */
    struct heal_marks marks; /* on which it rests, and which a finished heal subtracts */
};

struct replica_heal {
    struct heal base;

    /* A snapshot of the translator's options. */
    brick_set arbiter; /* a set of one, or empty */
    unsigned quorum;   /* 0 unless every acknowledged change has reached a majority */
    bool has_thin_arbiter, is_granular, copies_in_full;
    enum heal_policy policy;
    unsigned favorite; /* for POLICY_BRICK */

    struct small_files *small_files; /* of a directory, while it heals a batch of names */
    bool skips_names;
    brick_set fills; /* of a name's heal: bricks on which it is part of their filling */
    bool is_dirty;   /* of heal_name, which reads no marks: the directory is dirty */
    brick_set full;  /* sinks that have lacked space for data which other sinks have taken */

    /* The results of heal_inspect. */
    struct marks changelog;
    struct heal_marks marks[MARK_KINDS]; /* the same, by kind */
};

static inline struct replica_heal *replica_job(const struct heal *heal)
{
    return (struct replica_heal *)(uintptr_t)heal;
}

/* The lock that excludes every transaction of that kind. */
struct heal_lock heal_lock_of(struct heal *heal, enum mark_kind type) nowait;

/* --- heal_settings.c -------------------------------------------------------------------------- */

void heal_settings_init(struct heal *heal, const struct heal *parent) nowait;
enum heal_policy heal_policy_parse(const char *name) nowait;

/* --- heal_marks.c ----------------------------------------------------------------------------- */

void heal_marks_read(struct heal *heal) nowait;
/* The bricks that any of `accusers` accuse. */
brick_set heal_accused(const struct heal_marks *marks, brick_set accusers) nowait;
brick_set heal_dirty(const struct heal_marks *marks) nowait;
bool heal_is_clean(const struct heal_marks *marks) nowait;
/* Durably adds one delta per type (NULL: none) to the changelog, or subtracts it. */
must_check int heal_mark(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS]);
must_check int heal_unmark(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS]);
/* Makes these bricks demote themselves, by type, unless they have. */
must_check int heal_demote(struct heal *heal, const brick_set losers[MARK_KINDS]);
/* The same two. keeps_records: the new marks stand for no difference that the records lack. */
must_check int heal_mark_with(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS],
                              bool keeps_records);
must_check int heal_demote_with(struct heal *heal, const brick_set losers[MARK_KINDS],
                                bool keeps_records);
/* Adds nothing, which makes the bricks drop index entries that are out of date. */
must_check int heal_refresh_index(struct heal *heal, brick_set set, bool is_durable);

/* An XATTROP that adds nothing. The replies are in heal->fan. */
must_check int heal_ask_ranges(struct heal *heal, brick_set set, enum ranges_request request);

/* --- heal_source.c: decisions from the latest inspection -------------------------------------- */

/* The bricks that have missed no acknowledged change. Empty: split-brain. */
brick_set heal_sources(const struct heal *heal, enum mark_kind type) nowait;
bool heal_is_split(const struct heal *heal) nowait;
/* The brick that a policy prefers, or -EIO. */
int heal_favorite(const struct heal *heal, enum heal_policy policy, brick_set candidates) nowait;
/* For data and metadata. -EIO: split-brain. */
must_check int heal_decide(const struct heal *heal, enum mark_kind type,
                           struct heal_verdict *verdict) nowait;
/* The bricks whose names count in a directory. The others are made to match their union. */
brick_set heal_name_sources(const struct heal *heal) nowait;

/* --- heal_bitrot.c ---------------------------------------------------------------------------- */

/* Repairs the brick's bad blocks, as far as it can. */
void heal_bitrot(struct heal *root, unsigned brick);
/* The same for a locked range, on all sources. `trusted` are sources whatever the marks say. */
must_check int heal_damaged_range(struct heal *heal, uint64_t offset, uint64_t end,
                                  brick_set trusted);

/* --- heal_ranges.c ---------------------------------------------------------------------------- */

/* For a locked and inspected file. 1: the copies are equal outside `changed`, which is then sorted.
 * 0: they may differ anywhere. The map starts empty, and the caller clears it. */
must_check int heal_find_ranges(struct heal *heal, const struct heal_verdict *verdict,
                                struct range_map *changed);

/* --- heal_data.c ------------------------------------------------------------------------------ */

/* Starts and, on success, ends with the whole file locked and inspected. In between it releases
 * the lock, unless the file is small. */
must_check int heal_data(struct heal *heal, const struct heal_verdict *verdict,
                         struct heal_lock *whole);

/* --- heal_rivals.c ---------------------------------------------------------------------------- */

/* For a locked and inspected file: adds the rivals, and keeps some from being demoted. */
void heal_find_rivals(struct heal *heal, struct heal_verdict *data);

/* --- heal_omission.c -------------------------------------------------------------------------- */

/* Takes the full bricks out of the sinks. -ENOSPC: no heal is possible without them. */
must_check int heal_omit_full(const struct heal *heal, struct heal_verdict *data) nowait;
/* Has all other bricks blame the omitted ones, and takes the marks on those out of the verdict. */
must_check int heal_blame_omitted(struct heal *heal, struct heal_verdict *data);

/* --- heal_partial.c --------------------------------------------------------------------------- */

/* Makes an inspected job partial. -ENOTCONN: nothing can be healed without the absent bricks. */
must_check int heal_begin_partial(struct heal *heal) nowait;
/* In a partial job: whether one connected brick is behind another in that kind, and can be healed
 * without the absent ones. Otherwise true. */
bool heal_has_work(const struct heal *heal, enum mark_kind kind) nowait;
/* Before a partial job clears the marks that it has seen (NULL: none of that kind). Blames the
 * absent bricks if they may differ from the healed copies, and takes what stays out of `seen`. */
must_check int heal_blame_absent(struct heal *heal, struct heal_marks *const seen[MARK_KINDS]);
/* After a heal of a directory's names on all bricks, which has cleared outdated blame. */
must_check int heal_forget_absences(struct heal *dir);
/* Whether all bricks but one have had a heal without that one, whose blame is then outdated. */
bool heal_has_bypassed_accuser(const struct heal *heal) nowait;

/* --- heal_entry.c, heal_name.c ---------------------------------------------------------------- */

/* Each returns 1 if it changed something. */
must_check int heal_entries(struct heal *dir);
/* Locks the name itself. */
must_check int heal_one_name(struct heal *dir, const char *name);
/* The caller has locked the name, and syncs the directory afterwards. */
must_check int heal_locked_name(const struct heal *dir, const char *name, brick_set sources);
/* -EIO if a name means different files and no brick can be preferred. Copies that name. */
must_check int heal_check_names(struct heal *dir, unsigned brick, char *name, size_t size);
must_check int heal_check_name(const struct heal *dir, const char *name, brick_set sources);
/* For a directory of which a new copy is about to be made: ends these bricks' records of it. */
must_check int heal_end_records(struct heal *dir, brick_set bricks);
/* Marks the directory dirty, so that the next sweep compares all names. */
must_check int heal_schedule_merge(struct heal *dir);

/* --- heal_orphan.c ---------------------------------------------------------------------------- */

/* For an inspected inode: before a brick drops a name that it may need again, and after it has
 * got one. */
must_check int heal_note_name(struct heal *object, unsigned brick, const struct inode *parent,
                              const char *name);
void heal_forget_name(struct heal *object, unsigned brick);
/* heal_ops.rescue */
must_check int heal_rescue(struct heal_lock *placement);

/* --- heal_rename.c ---------------------------------------------------------------------------- */

/* For a locked and inspected name of a dirty directory. Returns 1 if the winner's file was half
 * renamed, and has lost one of its names. */
must_check int heal_settle_rename(struct heal *entry, const char *name, unsigned winner,
                                  brick_set sources);

/* --- heal_resolve.c --------------------------------------------------------------------------- */

/* heal_run, waiting a while for another healer to finish. */
must_check int heal_run_patiently(struct heal *heal);
/* Before a split-brain is resolved: has the other bricks put their copies in quarantine. */
must_check int heal_keep_losers(struct heal *heal, unsigned winner);
/* Applies the job's policy to a path or to "gfid:UUID". -EALREADY: it is not in split-brain.
 * -EISDIR: only names in it are. -EIO: the policy prefers no brick. */
must_check int heal_resolve_file(struct heal *root, const char *file);

/* --- heal.c ----------------------------------------------------------------------------------- */

/* For a locked inode: rewrites the changelog so that the winner is the only source. */
must_check int heal_prefer(struct heal *heal, enum mark_kind type, unsigned winner);
/* Heals an inspected inode. -ENOENT if a brick lacks it. */
must_check int heal_run(struct heal *heal);

/* Whether the latest inspection found a changelog entry, or replicas that differ. */
bool heal_is_needed(const struct heal *heal) nowait;

/* --- heal_thin_arbiter.c ---------------------------------------------------------------------- */

/* 0: the thin arbiter accuses nobody now. Called from outside the gate. */
must_check int heal_thin_arbiter(struct healer *healer);

/* --- heal_requests.c -------------------------------------------------------------------------- */

extern const struct heal_request replicate_heal_requests[];
