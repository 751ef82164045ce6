/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether the bricks of a volume could speak TLS with its clients, where they are told to. */
#pragma once

#include "core/auto.h"

struct change;

/* Refuses with the file that is missing, and how to make it. May wait. */
must_check int brick_tls_check(struct change *change);
/* What would be refused if server.ssl were on (owned), or NULL. May wait. */
char *brick_tls_obstacle(struct change *change);
