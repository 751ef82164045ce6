/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool's health and this server's events, for glusterd's page of metrics. */
#pragma once

#include <stdio.h>

#include "mgmt/glusterd.h"

void health_metrics_page(FILE *out, struct glusterd *glusterd);
