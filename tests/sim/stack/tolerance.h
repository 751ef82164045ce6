/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One server fails at a time, each as soon as `heal info` is empty. No operation may fail. */
#pragma once

void tolerance_run(void);
