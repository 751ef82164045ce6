/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster volume allow`, `disallow` and `close`, and `gluster peer accept`
 * (docs/guide/security.md). */
#pragma once

#include "cli/parse.h"
#include "cli/show.h"

parse_fn volume_allow_parse, volume_disallow_parse, volume_close_parse, peer_accept_parse;
show_fn volume_access_show, peer_accept_show;
extern const struct view_field volume_access_json[], peer_accept_json[];
