/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies of trees into delegated directories, beside the ordinary workload. */
#pragma once

#define TREES_NAME "trees" /* in the root */

void trees_set_option(const char *value);
/* Turns the option on, for clients that are running. It leaves a file in the first one's queue. */
void trees_prepare(void);
/* Copies one tree, while another client competes for a name. Calls `disturb` along the way. */
void trees_copy(void (*disturb)(void));
/* On the healed volume. */
void trees_verify(void);
