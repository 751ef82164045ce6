/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations on brick processes, wherever in the pool they run. */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/process/bricks.h"

/* Like servers_wait_bricks, for one brick: it does not matter whether the others run. */
must_check int servers_wait_brick(struct glusterd *glusterd, const struct volume *volume,
                                  unsigned index, uint64_t until_ns, char error[BRICKS_ERROR_SIZE]);
/* Like servers_wait_bricks, and then waits for the volume's services. With must_kick, bricks that
 * are down are started at once. */
must_check int servers_wait_volume(struct glusterd *glusterd, const struct volume *volume,
                                   bool must_kick, uint64_t until_ns,
                                   char error[BRICKS_ERROR_SIZE]);
/* {"online", "port", "pid"} for each brick; null where its server is not connected. */
json_t *servers_brick_states(struct glusterd *glusterd, const struct volume *volume);
/* bricks_ask and fs_detail on the brick's server. NULL: no reply. */
json_t *server_ask_brick(struct glusterd *glusterd, const struct volume *volume, unsigned index,
                         const json_t *request, uint64_t until_ns);
json_t *server_brick_detail(struct glusterd *glusterd, const struct brick *brick,
                            uint64_t until_ns);

command_fn bricks_wait_here, bricks_state_here, brick_ask_here, brick_detail_here;
