/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* xdata keys that make a brick run an internal lock and an XATTROP together with a request
 * (docs/spec/mortar-compounds.md). */
#pragma once

/* The lock's domain. XATTROP: take the lock first. WRITE: lock and mark first. CREATE: lock and
 * mark the new file. */
#define COMPOUND_LOCK_KEY "mortar.lock"
/* The lock's domain. XATTROP: release the lock afterwards. */
#define COMPOUND_UNLOCK_KEY "mortar.unlock"
/* Where the inodelk starts; it reaches to the end. Absent: an entrylk on the whole directory. */
#define COMPOUND_START_KEY "mortar.lock-start"
/* CREATE and WRITE: the lock's owner, and the prefix of the keys of the XATTROP's dictionary. */
#define COMPOUND_OWNER_KEY "mortar.lock-owner"
#define COMPOUND_MARK_PREFIX "mortar.mark."
/* Where a second inodelk starts, which is taken and released together with the first. */
#define COMPOUND_SECOND_START_KEY "mortar.second-lock-start"
/* In the reply: the locks and the XATTROP have succeeded. The value is the brick's level. */
#define COMPOUND_DONE_KEY "mortar.compound"
enum {
    COMPOUND_LEVEL_TWO_LOCKS = 2 /* below it, the brick ignores a second lock */
};
