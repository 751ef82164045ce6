/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster pool secure` and `gluster client` (docs/guide/secure-pool.md). */
#pragma once

#include "cli/parse.h"
#include "cli/show.h"

parse_fn pool_secure_parse, client_add_parse, client_token_parse, client_remove_parse;
show_fn pool_secure_show, client_token_show, client_list_show;
extern const struct view_field pool_secure_json[], client_token_json[], client_list_json[];
