/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What each server's glusterd does by itself: the health monitor, and the features' fibers. */
#pragma once

#include "mgmt/glusterd.h"

/* Set before run_begin. Otherwise the two functions do nothing. */
extern bool servers_run_features;

/* After a boot, and after the server has applied a change. Neither waits. */
void features_start(unsigned host, struct glusterd *glusterd);
void features_follow(unsigned host, struct glusterd *glusterd, const struct config *before,
                     const struct config *now);
