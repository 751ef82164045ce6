/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Faults that leave a host running, but wrong: its clock, its address or its disk. */
#pragma once

#include "hosts.h"

extern bool has_hazards;

/* Before faults_choose. Some hosts' clocks are wrong from the start. */
void hazards_begin(void);
/* A kind of fault for this seed. */
void (*hazard_choose(void))(void);

void hazard_set_clock(unsigned host, int64_t offset_s);
/* 0 makes the disk fast again. */
void hazard_slow_disk(unsigned host, unsigned sync_ms);
