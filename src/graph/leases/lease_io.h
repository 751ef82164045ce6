/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What every user of a leased descriptor needs: whether an I/O fits it, and the file's attributes.
 *
 *     if (lease_io_fits(lease, flags) && lease_io_is_aligned(lease, iov, count)) ... */
#pragma once

#include "graph/leases/held_lease.h"

/* Whether the descriptor does what an I/O with these open flags asks for. */
bool lease_io_fits(const struct held_lease *lease, uint32_t flags) nowait;
/* Whether the descriptor accepts this memory, which matters with O_DIRECT. */
bool lease_io_is_aligned(const struct held_lease *lease, const struct iovec *iov, int count) nowait;
must_check int lease_io_stat(const struct held_lease *lease, struct iatt *ret_stat) nowait;
/* Since Linux 6.13, reading a file's times makes its next write journal new ones. For a second
 * after lease_io_note_write, this variant reports the time of that write instead. */
must_check int lease_io_stat_cheaply(const struct held_lease *lease, struct iatt *ret_stat) nowait;
void lease_io_note_write(struct held_lease *lease) nowait;
