/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Grants cache leases with the replies to reads, and recalls them before a change is answered. */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn cache_grant_stage;
