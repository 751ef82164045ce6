/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* XXH3-64 of file data. libxxhash chooses the processor's widest instructions at run time, if it
 * was built for that. The result is the same either way. */
#pragma once

#include "core/buf.h"

uint64_t checksum_of(const void *data, size_t bytes, uint64_t seed) nowait;
/* With seed 0. -ENOMEM. */
must_check int checksum_of_payload(const struct payload *payload, uint64_t *ret_checksum) nowait;
