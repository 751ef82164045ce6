/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume du`, with so little memory that its streams have many pages. */
#pragma once

#include "clients.h"

/* Makes a constant directory. Until du_check, du must fail, warn or be right about it. */
void du_prepare(struct app *app);
/* Beside changes and faults it may fail, but its figures agree with each other. */
void du_operate(struct app *app);
/* On the healed volume each row is what a walk of that directory through a mount finds. */
void du_check(struct app *app);
