/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `verify`: the worker compares, and this waits for its answer. */
#include "mgmt/features/georep/points/site.h"

static json_t *outcome_of(const json_t *answer)
{
    const long long failures = field_number(answer, "failures");

    if (failures > 0)
        return json_sprintf("%s could not be sent again; see `status detail`.",
                            human_count(failures, "file", "files").text);
    if (command_truth(answer, "holds-deletes"))
        return json_string("The primary's files were sent again. "
                           "The secondary keeps the others until `config allow-deletes now`.");
    return json_string("The primary's files were sent again.");
}

json_t *geo_verify(struct change *change, const json_t *session)
{
    struct site site = { .change = change, .volume = change->name };
    json_auto_t *answer = NULL, *report = NULL;
    const int ret = site_await_point(&site, field_text(session, "name"), true, &answer);

    if (ret < 0)
        return change_answer(change, ret);
    const long long count = field_number(answer, "differences");
    for_each_in(line, answer, "lines")
        geo_note_add(&report, json_incref(line));
    if (count > (long long)field_count(answer, "lines"))
        geo_note_add(&report, json_string("The active worker's log has the others."));
    geo_note_add(&report,
                 json_sprintf("Compared %s: %s.",
                              human_count(field_number(answer, "names"), "name", "names").text,
                              count ? human_count(count, "difference", "differences").text
                                    : "the sites are equal"));
    if (count == 0)
        return json_pack("{s:i, s:O}", "ret", 0, "report", report);
    geo_note_add(&report, outcome_of(answer));
    return json_pack("{s:i, s:i, s:O}", "ret", -1, "errno", ERROR_MANAGEMENT, "message", report);
}
