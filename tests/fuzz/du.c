/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever bricks send for `volume du`, the result is sorted and within its limit. The first line
 * of the input is a path, and the others are pages of two streams in turn. If the path ends
 * with a slash, they are listings to compare. */
#include <stdlib.h>

#include "mgmt/features/du/merge.h"
#include "rpc/json_fields.h"

enum {
    STREAMS = 2,
    ROWS = 3
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup((const char *)data, size);
    char *lines = text, path[PATH_MAX];
    int ret = 1;

    if (du_path_parse(strsep(&lines, "\n"), path) < 0)
        return 0;
    assert(!strstr(path, "/../") && !strstr(path, "//") && (!*path || *path == '/'));
    AUTO(du_merge) merge = du_merge_new(STREAMS, path, ROWS);
    AUTO(du_diff) diff = *path && text[strlen(text) - 1] == '/' ? du_diff_new(path, 1) : NULL;
    du_merge_compare(merge, diff);
    for (unsigned i = 0; ret > 0 && lines; i = (i + 1) % STREAMS) {
        json_auto_t *page = json_loads(strsep(&lines, "\n"), 0, NULL);
        if (du_merge_has_room(merge, i))
            du_merge_add(merge, i, page);
        ret = du_merge_run(merge);
    }
    json_auto_t *result = ret == 0 ? du_merge_result(merge) : NULL;
    json_auto_t *changed = json_object(), *others = json_object();
    struct du_verdicts verdicts = { changed, others, others, others };
    if (result && diff && du_diff_judge(diff, false, &verdicts) == 0)
        du_diff_conclude(diff, &verdicts);
    if (result && diff && du_diff_report(diff, result) == 0)
        assert((long long)field_count(result, "changes") <= field_number(result, "count"));
    long long larger = INT64_MAX;
    for_each_in(row, result, "directories") {
        assert(row_index < ROWS && field_number(row, "bytes") <= larger);
        larger = field_number(row, "bytes");
        assert(larger > 0);
    }
    return 0;
}
