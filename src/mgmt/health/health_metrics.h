/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A health report on glusterd's page of metrics. */
#pragma once

#include <jansson.h>
#include <stdio.h>

void health_metrics_print(FILE *out, const json_t *report);
