/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A crash can keep a write and lose its time, so files whose attributes are equal are compared by
 * their data. The first listing has digests that are cheap. Further ones are made only for the
 * files that it leaves in doubt, and for the blocks of sharded files. */
#include <errno.h>

#include "fop/shard_names.h"
#include "mgmt/features/du/du.h"
#include "rpc/json_fields.h"

enum {
    NAMED_FILES_MAX = 4096 /* in a request; beyond that, all are listed */
};

static bool has_failed(const json_t *reply)
{
    return command_number(reply, "ret", -1) < 0;
}

static json_t *keys_of(json_t *files)
{
    json_t *keys = json_object_size(files) > NAMED_FILES_MAX ? NULL : json_array();

    for (void *at = json_object_iter(files); keys && at; at = json_object_iter_next(files, at))
        json_array_append_new(keys, json_string(json_object_iter_key(at)));
    return keys;
}

/* Adds to the verdicts. `files` may be NULL. */
static json_t *round_run(struct du_listing listing, json_t *files, struct du_verdicts *verdicts,
                         struct du_diff **ret_diff)
{
    json_auto_t *named = files ? keys_of(files) : NULL;

    listing.files = named;
    json_auto_t *reply = du_listing_run(&listing, ret_diff);
    if (has_failed(reply) && field_number(reply, "errno") == E2BIG && !listing.is_exact) {
        du_diff_free(TAKE(*ret_diff)); /* perhaps most were only in doubt */
        listing.is_exact = true;
        json_decref(reply);
        reply = du_listing_run(&listing, ret_diff);
    }
    if (has_failed(reply))
        return TAKE(reply);
    return du_diff_judge(*ret_diff, listing.is_of_blocks, verdicts) < 0 ? NULL : TAKE(reply);
}

static json_t *rounds_run(struct du_listing listing, json_t *files, struct du_verdicts *verdicts,
                          struct du_diff **ret_diff)
{
    json_auto_t *reply = round_run(listing, files, verdicts, ret_diff);
    AUTO(du_diff) exact = NULL;

    if (has_failed(reply) || json_object_size(verdicts->doubtful) == 0)
        return TAKE(reply);
    listing.is_exact = true;
    json_auto_t *second = round_run(listing, verdicts->doubtful, verdicts, &exact);
    json_object_clear(verdicts->doubtful);
    return has_failed(second) ? TAKE(second) : TAKE(reply);
}

json_t *du_compare(struct glusterd *glusterd, const struct volume *older,
                   const struct volume *newer, const char *text, struct du_diff **ret_diff)
{
    struct du_listing listing = { glusterd, older, newer, .path = text };

    if (!newer)
        return du_listing_run(&listing, ret_diff);
    json_auto_t *changed = json_object(), *doubtful = json_object(), *sharded = json_object();
    json_auto_t *unknown = json_object();
    struct du_verdicts verdicts = { changed, doubtful, sharded, unknown };
    json_auto_t *reply = rounds_run(listing, NULL, &verdicts, ret_diff);
    if (!has_failed(reply) && json_object_size(sharded) > 0) {
        AUTO(du_diff) blocks = NULL;
        listing.path = "/" SHARD_DIR_NAME;
        listing.is_of_blocks = true;
        json_auto_t *second = rounds_run(listing, sharded, &verdicts, &blocks);
        if (has_failed(second))
            return TAKE(second);
    }
    if (has_failed(reply))
        return TAKE(reply);
    du_diff_conclude(*ret_diff, &verdicts);
    field_put(reply, "uncompared", json_integer((json_int_t)json_object_size(unknown)));
    return TAKE(reply);
}
