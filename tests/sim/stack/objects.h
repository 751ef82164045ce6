/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The files and directories that applications have created. An object's number is the value that
 * its names have in the history. */
#pragma once

#include "core/uuid.h"
#include "history.h"

enum {
    ROOT = 1,
    FILE_NAMES = 4,         /* "a" to "d" */
    NAMES = FILE_NAMES + 2, /* and "p", "q" for directories */
    CELLS = 4,
    OWNER = CELLS, /* the cell that is the file's uid */
};

struct object {
    gfid_t gfid;
    bool is_dir;
    unsigned parent;      /* at creation; directories keep theirs */
    struct update *birth; /* NULL: the root */
    unsigned removals;    /* finished operations that may have taken one of its names */
    unsigned links;       /* that may have been made */
    bool is_rescued;      /* a listing has shown it as NAME.GFID */
    struct variable names[NAMES];
    struct variable cells[CELLS + 1];
    unsigned values_used;
};

extern struct object objects[VALUES_MAX];
extern unsigned object_count; /* the next number */
extern const char *const name_texts[NAMES];

unsigned object_new(unsigned parent, bool is_dir, const gfid_t *gfid);
/* 0: unknown. */
unsigned object_find(const gfid_t *gfid);
/* Whether no power loss can have undone its creation, or that of a directory above. */
bool object_is_established(unsigned object);
/* Whether it must have a name somewhere. */
bool object_must_exist(unsigned object);

/* Brackets an operation that removes or replaces the name. */
struct removal {
    struct variable *name;
    uint64_t begun;
    struct removal *next;
};
void removal_begin(struct removal *removal, struct variable *name);
void removal_end(struct removal *removal, enum outcome outcome);
