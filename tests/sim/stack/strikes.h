/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Crashes that are aimed at a request, because a random time rarely falls between two steps. */
#pragma once

#include "hosts.h"

enum strike_kind {
    STRIKE_SERVER,      /* that is about to serve an application, or just has */
    STRIKE_CLIENT,      /* whose request has reached only some bricks */
    STRIKE_HEAL_SERVER, /* the same two, for a request of self-heal */
    STRIKE_HEALER,
};

/* One of the next requests of a random class will be struck. */
void strike_arm(enum strike_kind kind);
/* Returns the host that has crashed, or 0. The caller boots it. */
unsigned strike_disarm(void);
bool strike_has_hit(void);

/* Strikes changes and heals, and makes more changes before the victim returns. */
void strikes_run(void);
