/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the files of features/snapshots share. See snapshots.c. */
#pragma once

#include "xlators/features/snapshots/view.h"

struct snapshots {
    char *directory_option, *share_path;
    _Atomic bool shows_directory;
    struct views views;
    char directory[256]; /* its name; under views.mutex */
    gfid_t share;        /* null until share_path is found; under views.mutex */
};

/* --- identity.c: the gfids of what is not in the volume --- */

/* What an inode of the volume's graph stands for. */
struct identity {
    enum {
        IN_VOLUME,
        SNAPSHOT_DIRECTORY, /* of the volume's directory `real` */
        IN_SNAPSHOT,
    } kind;
    gfid_t real;
    gfid_t salt;       /* of the directories below the entry through which it was reached */
    struct view *view; /* opened, and a reference */
};
void identity_fini(struct identity *identity);
#define IDENTITY __attribute__((cleanup(identity_fini))) struct identity

/* Whether it is certainly the volume's own. NULL is. */
bool inode_is_plain(const struct inode *inode) nowait;
/* May have to ask every snapshot. -ESTALE: its snapshot is gone. */
must_check int identity_of(struct xlator *xl, struct inode *inode, struct identity *ret_identity);
gfid_t identity_of_directory(const gfid_t *real) nowait;
/* Gives the attributes of a snapshot's inode the gfid that it has in the volume's graph. */
void identity_assign(struct view *view, const gfid_t *salt, struct iatt *stat) nowait;
/* The salt for the entries of that directory's snapshot directory. */
gfid_t identity_salt(const struct xlator *xl, const gfid_t *real) nowait;

/* --- directory.c: the snapshot directory --- */

void directory_stat(struct xlator *xl, const gfid_t *real, struct iatt *ret_stat) nowait;
must_check int directory_call(struct xlator *xl, struct call *call, const gfid_t *real, enum fop op,
                              const void *args, void *reply);

/* --- rights.c --- */

/* 0 if whoever can reach the directory in the volume could reach it in the snapshot too. Otherwise
 * -ENOENT, or another error. */
must_check int rights_check_path(struct xlator *xl, struct view *view, const gfid_t *dir);
