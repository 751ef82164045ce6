/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster volume modernize`. */
#pragma once

#include "cli/order.h"

enum order_next volume_modernize_parse(struct order *order);
int volume_modernize_show(const struct order *order);
