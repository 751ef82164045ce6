/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a command does to the directories of bricks, noted durably before it is done: a command that
 * fails, or dies with glusterd, leaves no trace.
 *
 *     ret = brick_dirs_note(&dirs, work_dir, &volume->id, "/bricks/b1");
 *     ... make the directory, label it ...
 *     brick_dirs_settle(&dirs);              // the volume is there
 *     brick_dirs_keep(&dirs);                // and stays
 *     brick_dirs_undo(&dirs);                // or not: all is as it was
 *
 * There is one journal: from the first note until it is settled or undone no other command may
 * begin one. brick_dirs_note runs inside hop. */
#pragma once

#include "mgmt/config/config.h"

#define BRICK_LABEL "trusted.glusterfs.volume-id"
#define BRICK_STORE ".glusterfs"

struct brick_dir {
    char *path;
    gfid_t label_before; /* the volume it belonged to; null: none */
    bool is_new;         /* the directory was not there */
    bool has_new_store;  /* .glusterfs was not there */
};
struct brick_dirs {
    gfid_t volume; /* for which all this is */
    char *journal; /* the file that names them until it is decided; NULL: it is */
    struct brick_dir *dirs;
    unsigned count;
};

/* What is at path now. From here on it may be changed. -ENOSPC, ...: it may not. */
must_check int brick_dirs_note(struct brick_dirs *dirs, const char *work_dir, const gfid_t *volume,
                               const char *path);
/* No later start of glusterd undoes them. */
void brick_dirs_settle(struct brick_dirs *dirs);
void brick_dirs_keep(struct brick_dirs *dirs) nowait;
void brick_dirs_undo(struct brick_dirs *dirs);
void brick_dirs_fini(struct brick_dirs *dirs) nowait; /* of what was kept or undone */
/* Undoes what a glusterd that was killed had begun, unless the brick came to be. */
void brick_dirs_recover(const char *work_dir, const struct config *now);
/* The same for the journal at that path, inside hop. now NULL: undoes all of it. */
void brick_dirs_resolve(const char *journal, const struct config *now);

/* The directory itself, no link to one. -ENOTDIR. */
must_check int brick_dir_open(const char *path);
/* The volume to which it belongs. -ENODATA. */
must_check int brick_dir_label(int fd, gfid_t *ret_label);
/* Opens a brick of this volume. -ENODATA if it has no label, -ESTALE if it has another. */
must_check int brick_dir_open_labelled(const char *path, gfid_t volume_id);
