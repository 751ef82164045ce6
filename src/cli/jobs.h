/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster jobs. */
#pragma once

#include "cli/order.h"

enum order_next jobs_parse(struct order *order);
int jobs_show(const struct order *order);
extern const struct view_field jobs_json[];
