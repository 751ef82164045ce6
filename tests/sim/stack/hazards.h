/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Faults that leave a host running, but wrong: its clock, its address or its disk. */
#pragma once

#include "hosts.h"

extern bool has_hazards;

/* Before faults_choose. Some hosts' clocks are wrong from the start. */
void hazards_begin(void);
/* A kind of fault for this seed. */
void (*hazard_choose(void))(void);

/* From a second to over a year, in either direction. */
int64_t hazard_any_offset_s(void);
void hazard_set_clock(unsigned host, int64_t offset_s);
int64_t hazard_clock_offset_s(unsigned host);
/* Whether no clock has been wrong so far. */
bool hazard_clocks_were_right(void);

struct disk_speed {
    unsigned sync_ms;
    uint64_t slow_since_ns, fast_since_ns; /* 0: it is not, or has always been */
};

struct disk_speed hazard_disk(unsigned host);
/* 0 makes the disk fast again. */
void hazard_slow_disk(unsigned host, unsigned sync_ms);
