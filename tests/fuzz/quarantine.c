/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names of quarantine entries and escaped paths: refused, or unchanged by a round trip. Any bytes
 * can be escaped to a line that JSON can carry. */
#include "fop/quarantine.h"

#include <assert.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void path_check(const char *text)
{
    AUTO_FREE char *path = NULL;
    AUTO_FREE char *again = NULL;

    if (quarantine_path_parse(text, &path) < 0 || !*path)
        return;
    assert(!strstr(path, "/../") && !strstr(path, "//"));
    AUTO_FREE char *escaped = quarantine_path_escape(path);
    assert(quarantine_path_parse(escaped, &again) == 0);
    assert(strcmp(path, again) == 0);
    assert(quarantine_path_below(path, "") == path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    AUTO_FREE char *escaped = quarantine_path_escape(text);
    json_auto_t *json = json_string(escaped);
    struct quarantine_name name;
    char again[QUARANTINE_NAME_SIZE];

    assert(json && !strchr(escaped, '\n'));
    if (quarantine_id_parse(text, &name.id) == 0)
        assert(strlen(text) == QUARANTINE_ID_DIGITS);
    if (quarantine_name_parse(text, &name) == 0) {
        quarantine_name_format(&name, again);
        assert(strcmp(text, again) == 0);
    }
    path_check(text);
    return 0;
}
