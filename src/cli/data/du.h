/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume du: its arguments and its reply. */
#pragma once

#include "cli/parse.h"
#include "cli/show.h"

parse_fn volume_du_parse;
show_fn du_show;
extern const struct view_field du_json[];
