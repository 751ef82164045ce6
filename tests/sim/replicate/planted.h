/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bugs that the simulation must find. Each disables one safeguard. */
#pragma once

/* Returns false if there is no bug of that name. */
bool plant_bug(const char *name);
