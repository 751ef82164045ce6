/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The commands for bitrot detection, geo-replication and the trash. */
#pragma once

#include <time.h>

#include "cli/parse.h"
#include "cli/show.h"

enum {
    TIME_TEXT_SIZE = 32
};

/* "2026-12-26 18:00:00" in local time, or `never` for 0. */
static inline const char *time_text(time_t time_s, const char *never, char text[TIME_TEXT_SIZE])
{
    struct tm fields;

    return time_s > 0 && localtime_r(&time_s, &fields) &&
                   strftime(text, TIME_TEXT_SIZE, "%Y-%m-%d %H:%M:%S", &fields)
               ? text
               : never;
}

parse_fn volume_bitrot_parse, geo_replication_parse, execute_parse;
show_fn bitrot_show, geo_replication_show, geo_replication_xml;

parse_fn volume_trash_parse;
show_fn trash_show, trash_xml;
extern const struct view_field trash_json[];
