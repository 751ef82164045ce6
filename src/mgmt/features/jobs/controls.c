/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives each row of `gluster jobs` the commands that pause and stop it. They are added here, so
 * that the rows of bricks have them too. */
#include "mgmt/feature.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/health/job_rows.h"
#include "rpc/json_fields.h"

static const struct job_control *control_of(const json_t *row)
{
    for_each_feature(feature)
        for (const struct job_control *at = feature->job_controls; at && at->kind; at++)
            if (field_is(row, "kind", at->kind))
                return at;
    return NULL;
}

static json_t *command_fill(const char *pattern, const json_t *row)
{
    json_t *command = pattern ? json_string("") : NULL;

    while (command && *pattern) {
        json_auto_t *start = command;
        const int plain = (int)strcspn(pattern, "%");
        const bool has_mark = pattern[plain];
        const char *word = has_mark
                               ? field_text(row, pattern[plain + 1] == 'v' ? "volume" : "subject")
                               : "";
        command = json_sprintf("%s%.*s%s", json_string_value(start), plain, pattern, word);
        pattern += plain + (has_mark ? 2 : 0);
    }
    return command;
}

void jobs_add_controls(json_t *list)
{
    for_each_in(row, list, "jobs") {
        const struct job_control *control = control_of(row);
        field_put(row, "pause", command_fill(control ? control->pause : NULL, row));
        field_put(row, "stop", command_fill(control ? control->stop : NULL, row));
    }
}
