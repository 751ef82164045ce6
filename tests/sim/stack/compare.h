/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares the bricks' directories directly, without any translator. */
#pragma once

#include <stdint.h>

/* Fails the seed unless the bricks of each replica set are identical and carry no marks. */
void replicas_compare(void);
/* The same without waiting. Returns the first mark that it finds, and then compares no further. */
const char *replicas_compare_now(void);
/* A power cut may keep a block's checksum without the block. That hole counts as data, so a heal
 * reserves space for it on a sink. If set, this names the single pages where that is allowed. */
extern bool (*may_pass_for_data)(uint64_t offset);
