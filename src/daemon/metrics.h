/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the graph does, for Prometheus: the page of core/metrics.h, with --metrics-port.
 *
 *     ret = metrics_new(where, service_page, service, &metrics);
 */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "core/auto.h"

struct service;

/* arg: the struct service. */
void service_page(FILE *out, void *arg);
/* A page as a file in METRICS_DIR, which the log names. */
void page_save(void (*page)(FILE *out, void *arg), void *arg);
/* The same as an object: "statistics" and "server" as translators give them (graph_ask), "graph".
 * -EAGAIN: the service is starting or ending. */
must_check int service_figures(struct service *service, json_t *figures);
