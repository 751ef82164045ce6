/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The promise that nothing expires early, for the trash under wrong clocks and crashes. */
#pragma once

void expiry_run(void);
