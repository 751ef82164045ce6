/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Extended attributes as programs see them: what every front door does with names, and with the
 * values of a brick's answer.
 *
 *     struct xattr_value value;
 *     if (xattr_value_get(out.dict, "user.x", &value))   // valid as long as the dict
 *         memcpy(buffer, value.data, value.bytes);
 */
#pragma once

#include "core/dict.h"

enum { XATTR_NUMBER_SIZE = 32 };

struct xattr_value {
    const void *data;
    size_t bytes; /* of text: without its NUL, which is there */
    char number[XATTR_NUMBER_SIZE];
};
/* Numbers become text. false: it has no such attribute. */
must_check bool xattr_value_get(const struct dict *dict, const char *name,
                                struct xattr_value *ret_value) nowait;
/* -EOPNOTSUPP: outside the namespaces that a local file system knows, and our own. -EINVAL: a
 * namespace alone. */
must_check int xattr_name_check(const char *name) nowait;
/* What identifies a file on a brick may not be written (spec/disk.md 1.4). */
bool xattr_is_identity(const char *name) nowait;
/* For a program's setxattr. -EOPNOTSUPP and others: the name is a request that nothing here would
 * carry out, or a value that is computed, so storing it would only pretend success. */
must_check int xattr_control_check(const char *name) nowait;
