/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Splits a WRITE that carries several writes (fop/batch.h), and runs them in parallel. */
#pragma once

#include "xlators/protocol/server/stages.h"

must_check stage_fn batch_stage;
