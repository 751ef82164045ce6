/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The change journal's directory, as glusterd sees it while the brick is stopped. */
#pragma once

#include "core/auto.h"

/* Lets the journal go on in a complete copy that takes its brick's place, if the brick had stopped
 * cleanly. It blocks, and the caller syncs the file system. root: the copy's directory. */
must_check int journal_dir_rehome(int root);
