/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/patch.h"

#include <errno.h>

/* --- making ----------------------------------------------------------------------------------- */

static json_t *keys_between(json_t *from, json_t *to)
{
    json_auto_t *keys = json_object();

    for (void *at = json_object_iter(to); at; at = json_object_iter_next(to, at)) {
        const char *key = json_object_iter_key(at);
        json_t *old = json_object_get(from, key), *new = json_object_iter_value(at);
        if (!json_equal(old, new) && json_object_set_new(keys, key, patch_between(old, new)) < 0)
            return NULL;
    }
    for (void *at = json_object_iter(from); at; at = json_object_iter_next(from, at)) {
        const char *key = json_object_iter_key(at);
        if (!json_object_get(to, key) && json_object_set_new(keys, key, json_null()) < 0)
            return NULL;
    }
    return TAKE(keys);
}

/* The list's size if it has no such item from `first` on. */
static size_t item_find(const json_t *list, size_t first, const json_t *item)
{
    while (first < json_array_size(list) && !json_equal(json_array_get(list, first), item))
        first++;
    return first;
}

/* Advances the positions in both lists by what the step covers. */
static json_t *step_next(const json_t *from, size_t *old, const json_t *to, size_t *new)
{
    json_t *item = json_array_get(to, *new);
    const size_t first = *old, found = item_find(from, first, item);

    if (found == json_array_size(from)) {
        ++*new;
        if (json_is_object(item) && json_is_object(json_array_get(from, first)))
            return patch_between(json_array_get(from, (*old)++), item);
        return json_pack("[O]", item);
    }
    if (found > first) {
        *old = found;
        return json_integer(-(json_int_t)(found - first));
    }
    while (json_equal(json_array_get(from, *old), json_array_get(to, *new)))
        ++*old, ++*new;
    return json_integer((json_int_t)(*old - first));
}

static json_t *steps_between(const json_t *from, const json_t *to)
{
    json_auto_t *steps = json_array();
    size_t old = 0, new = 0;

    while (new < json_array_size(to))
        if (json_array_append_new(steps, step_next(from, &old, to, &new)) < 0)
            return NULL;
    return TAKE(steps);
}

json_t *patch_between(json_t *from, json_t *to)
{
    if (json_is_object(from) && json_is_object(to))
        return json_pack("{s:o}", "keys", keys_between(from, to));
    if (json_is_array(from) && json_is_array(to))
        return json_pack("{s:o}", "steps", steps_between(from, to));
    return json_pack("{s:O}", "set", to);
}

/* --- applying --------------------------------------------------------------------------------- */

static int keys_apply(json_t *from, json_t *keys, json_t *to)
{
    int ret = to && json_object_update(to, from) == 0 ? 0 : -ENOMEM;

    for (void *at = json_object_iter(keys); at && ret == 0; at = json_object_iter_next(keys, at)) {
        const char *key = json_object_iter_key(at);
        json_t *patch = json_object_iter_value(at), *value = NULL;
        if (json_is_null(patch))
            ret = json_object_del(to, key) < 0 ? -EBADMSG : 0;
        else
            ret = patch_apply(json_object_get(from, key), patch, &value);
        if (value && json_object_set_new(to, key, value) < 0)
            ret = -ENOMEM;
    }
    return ret;
}

static int step_apply(const json_t *from, size_t *old, json_t *step, json_t *to)
{
    const json_int_t left = (json_int_t)(json_array_size(from) - *old);
    const json_int_t count = json_integer_value(step);

    if (json_is_array(step))
        return json_array_extend(to, step) < 0 ? -ENOMEM : 0;
    if (json_is_object(step) && left > 0) {
        json_auto_t *item = NULL;
        const int ret = patch_apply(json_array_get(from, (*old)++), step, &item);
        return ret == 0 && json_array_append(to, item) < 0 ? -ENOMEM : ret;
    }
    if (count == 0 || count > left || count < -left)
        return -EBADMSG;
    if (count < 0)
        *old += (size_t)-count;
    for (json_int_t i = 0; i < count; i++)
        if (json_array_append(to, json_array_get(from, (*old)++)) < 0)
            return -ENOMEM;
    return 0;
}

static int steps_apply(const json_t *from, const json_t *steps, json_t *to)
{
    int ret = to ? 0 : -ENOMEM;
    size_t old = 0;

    for (size_t i = 0; i < json_array_size(steps) && ret == 0; i++)
        ret = step_apply(from, &old, json_array_get(steps, i), to);
    return ret;
}

int patch_apply(json_t *from, const json_t *patch, json_t **ret_to)
{
    json_t *keys = json_object_get(patch, "keys"), *steps = json_object_get(patch, "steps");
    json_auto_t *to = NULL;
    int ret;

    if (json_is_object(keys) && json_is_object(from)) {
        to = json_object();
        ret = keys_apply(from, keys, to);
    } else if (json_is_array(steps) && json_is_array(from)) {
        to = json_array();
        ret = steps_apply(from, steps, to);
    } else {
        to = json_incref(json_object_get(patch, "set"));
        ret = to ? 0 : -EBADMSG;
    }
    if (ret == 0)
        *ret_to = TAKE(to);
    return ret;
}
