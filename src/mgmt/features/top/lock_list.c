/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who waits for whose lock, the longest wait first. A wait on several replicas is listed once. */
#include "mgmt/features/top/samples.h"
#include "rpc/json_fields.h"

static json_t *party_of(struct samples *samples, const json_t *source, const json_t *party)
{
    if (!json_is_object(party))
        return NULL;
    const struct actor actor = samples_actor(samples, field_text(source, "volume"), party);
    return party_json(samples, actor.host, &actor, &actor);
}

static json_t *lock_json(struct samples *samples, const json_t *source, const json_t *lock)
{
    const char *path = command_text(lock, "path", NULL);
    const json_int_t ms = MAX(field_number(lock, "ms"), 0);

    return json_pack("{s:s, s:o, s:b, s:I, s:I, s:o, s:o?}", "volume", field_text(source, "volume"),
                     "path",
                     path ? json_string(path) : json_sprintf("<gfid:%s>", field_text(lock, "gfid")),
                     "internal", command_truth(lock, "internal"), "seconds", ms / 1000,
                     "milliseconds", ms, "waiter",
                     party_of(samples, source, json_object_get(lock, "waiter")), "holder",
                     party_of(samples, source, json_object_get(lock, "holder")));
}

static bool have_same(const json_t *a, const json_t *b, const char *key)
{
    return json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* Takes the lock. */
static void list_insert(json_t *list, json_t *lock)
{
    json_auto_t *owned = lock;
    size_t place = 0;

    for (size_t i = json_array_size(list); lock && i-- > 0;) {
        const json_t *other = json_array_get(list, i);
        const bool is_longer = field_number(other, "seconds") >= field_number(lock, "seconds");
        if (have_same(lock, other, "path") && have_same(lock, other, "volume") &&
            have_same(lock, other, "waiter")) {
            if (is_longer)
                return;
            json_array_remove(list, i);
        } else {
            place += is_longer;
        }
    }
    json_array_insert(list, place, lock);
    json_array_remove(list, TOP_LOCKS_MAX);
}

json_t *lock_list_make(struct samples *samples, const json_t *sources)
{
    json_auto_t *list = json_array();

    for (size_t i = 0; i < json_array_size(sources); i++) {
        const json_t *source = json_array_get(sources, i);
        for_each_in(lock, source, "locks")
            list_insert(list, lock_json(samples, source, lock));
    }
    return samples->lacks_memory ? NULL : TAKE(list);
}
