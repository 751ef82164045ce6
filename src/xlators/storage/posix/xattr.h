/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Extended attributes as clients see and ask for them (spec/disk.md 1.4, wire.md 4.2, 4.3). */
#pragma once

#include "xlators/storage/posix/node.h"
#include "xlators/storage/posix/object.h"

/* May a client have it in a list, or by a pattern? */
bool xattr_is_visible(const char *name, const struct call *call) nowait;
/* Is this key of a creation's dict stored on the new object? */
bool xattr_is_storable(const char *key) nowait;
/* Capabilities are given by root only: who runs the file has them, on every client. */
bool xattr_may_set(const char *key, const struct call *call) nowait;
/* Stores what a creation's dict asks for. -EPERM: the caller may not. */
must_check int xattr_store_dict(const struct call *call, const struct object *object,
                                struct dict *xdata, mode_t type);

/* Answers the keys of a LOOKUP's, STAT's or entry's xdata that exist on the object. node may be
 * NULL (then nothing that lives in memory is answered). */
must_check int xattr_answer(struct posix *posix, struct call *call, struct node *node,
                            const struct object *object, const struct dict *asked,
                            struct dict **ret_dict);

/* Notes one more name on the object, or removes the note. It is left out beyond the limit of
 * brick/path_records.h, and without room (ext4 after some 45 links). */
void gfid2path_add(struct posix *posix, const struct object *object, const gfid_t *parent,
                   const char *name);
/* For a new file, which cannot be at the limit. */
void gfid2path_add_first(struct posix *posix, const struct object *object, const gfid_t *parent,
                         const char *name);
void gfid2path_remove(struct posix *posix, const struct object *object, const gfid_t *parent,
                      const char *name);
/* Forgets all names and parents that are noted on an object: they are another one's. */
void parents_forget(const struct object *object);
/* trusted.pgfid.<parent>: how many names the object has there (update-link-count-parent). */
void pgfid_add(struct posix *posix, const struct object *object, const gfid_t *parent, int delta);

/* The virtual names that the brick answers: -ENOENT when name is none of them. */
must_check int virtual_getxattr(struct posix *posix, struct call *call, struct node *node,
                                const struct object *object, const struct stat *st,
                                const char *name, struct dict *dict);
/* An ACL that a client sets as text, as the kernel has it. -EOPNOTSUPP: key is none's; -EINVAL. */
struct virtual_acl {
    const char *name;
    void *value; /* the caller's */
    size_t bytes;
};
must_check int virtual_acl(const char *key, const void *text, size_t bytes,
                           struct virtual_acl *ret_acl) nowait;
