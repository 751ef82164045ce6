/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume locks` and `volume read-only`. */
#pragma once

#include "cli/json/view.h"
#include "cli/order.h"

enum order_next volume_locks_parse(struct order *order);
int volume_locks_show(const struct order *order);
enum order_next volume_read_only_parse(struct order *order);
int volume_read_only_show(const struct order *order);

extern const struct view_field volume_locks_json[], volume_read_only_json[];
