/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/server asks features/locks who waits for whom. The request has "count", and the answer
 * at most so many "locks", the longest wait first (docs/spec/mortar-monitoring.md). */
#pragma once

#define LOCK_WAITS_REQUEST "lock-waits"
