/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the brick directories on one of this server's disks take. It is measured in the background
 * from a bounded sample of their files, and again when the disk's use has changed. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* disk: "directory", "size", "used", "inodes", and "trees": paths. A block that several trees share
 * counts for the first. These are optional:
 *
 *     key       under which the result is kept, in place of the directory
 *     since-ns  an older result is renewed, unless measuring is slow
 *     whole     all files are read instead of a sample
 *
 * Returns the latest result at until_ns (owned), or NULL:
 *
 *     used     of the disk, at that time
 *     shares   whether the file system has reflinks
 *     trees    {PATH: {bytes, unshared, linked, own}}; see struct tree_size. Each also has
 *              "frees", if it alone were deleted, and "firm", which is that without XFS's
 *              speculative preallocations
 *
 * is_for_plan: a disk that is measured quickly is measured now. */
json_t *measurement_get(json_t *disk, bool is_for_plan, uint64_t until_ns);
/* Whether the result is about the same trees. */
bool measurement_matches(const json_t *result, const json_t *disk) nowait;
/* How many this process has read, for progress. */
uint64_t measured_files(void) nowait;
/* Blocks. */
bool directory_has_reflinks(int directory);
/* A step: "least", the bytes that a copy of the brick at "path" takes at least; 0: unknown. */
json_t *brick_measure_here(const json_t *request, void *arg);
