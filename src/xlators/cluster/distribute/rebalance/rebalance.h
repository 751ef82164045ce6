/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rebalance and remove-brick on one server. Each subvolume is handled by the server of its first
 * brick. All of it runs on one lane, so nothing here needs a lock.
 *
 * A link pass gives each directory a new layout, creates the linkto files that the local files now
 * need, and counts them. A move pass migrates them. Both can be repeated at any time, so after
 * a crash a task resumes from its latest cursor. */
#pragma once

#include "fop/rebalance_state.h"
#include "job/job.h"
#include "job/pacer.h"
#include "xlators/cluster/distribute/rebalance/cursor.h"
#include "xlators/cluster/distribute/rebalance/migrate.h"

struct rebalance {
    struct dht *dht;
    char *state_file, *cursor_file;
    enum rebalance_kind kind;
    struct rebalance_state state;
    bool is_local[SUBVOLS_MAX]; /* by index */
    struct job job;
    struct pacer pacer;
    bool is_running;
    bool awaits_files; /* between two rounds */
    int save_error;
    uint64_t work_total, work_done; /* of both passes, for the files that have been listed */
    uint64_t inodes;                /* of the local subvolumes, estimated; 0: unknown */
    bool may_resume;                /* the file may have a cursor of the current round */
    bool is_resumed;

    /* of the current pass */
    enum pass_kind pass;
    struct pending_dirs pending;
    unsigned rounds;    /* that are complete */
    bool awaits_repair; /* a file could not be read in this round */
    bool is_interrupted;
    bool has_tidied; /* the move pass has met what an interrupted migration left */
    uint64_t scanned, misplaced, moved, retries, problems;
    struct fgroup workers;
    uint32_t worker_count;
    LIST_HEAD(, file_job) jobs;
    void *link_sets; /* tsearch tree of hard links whose names are being collected */
    uint64_t link_names;
    const char *edited_path; /* of the directory whose layout is being changed, or NULL */
    uint64_t edited_since_ns;
};

/* --- rebalance.c --- */
/* Starts the background work if the options ask for it. */
must_check int dht_rebalance_start(struct dht *dht);
void dht_rebalance_free(struct rebalance *rebalance);
/* Whether the pass may continue: the task is current, and the graph is not changing. */
bool rebalance_goes_on(struct rebalance *rebalance) nowait;
/* Puts clients of GlusterFS in the status. Returns whether there are any, or no brick of the first
 * subvolume can tell. */
bool rebalance_note_foreign_clients(struct rebalance *rebalance);
/* Counts and logs what kept a name from being processed. name is NULL for the directory itself. */
void rebalance_report(struct rebalance *rebalance, struct inode *dir, const char *name, int error);

/* --- rebalance_crawl.c --- */
/* Begins at the root, unless directories are pending. */
void rebalance_pass(struct rebalance *rebalance, enum pass_kind pass);

/* --- rebalance_resume.c --- */
const struct job_type *rebalance_job_type(enum rebalance_kind kind) nowait;
/* Sets the pass, the pending directories and the counters: from the cursor, or for a new round. */
void rebalance_round_begin(struct rebalance *rebalance);
/* Between two directories. It does nothing unless a save is due. */
void rebalance_cursor_save(struct rebalance *rebalance);
void rebalance_cursor_drop(struct rebalance *rebalance);

/* --- rebalance_file.c --- */
/* Starts what the pass has to do for an entry of a local subvolume, waiting for a free worker. */
must_check int rebalance_file(struct rebalance *rebalance, const struct dir_view *dir,
                              struct subvol *subvol, const struct dirent_entry *entry);
/* Adds the directories of the running jobs. */
must_check int rebalance_jobs_push(const struct rebalance *rebalance, struct pending_dirs *dirs)
    nowait;
/* Forgets the hard links whose names were not all met. */
void rebalance_links_clear(struct rebalance *rebalance) nowait;
/* A file waits for its other names. If they turn up, the next round starts without the note. */
void rebalance_note_links(struct rebalance *rebalance, struct inode *dir, const char *name);
