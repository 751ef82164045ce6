/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/change.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/pool/patch.h"
#include "rpc/command.h"

static const char own_key[] = "1"; /* of "nodes": the server that wrote the entry */

/* --- what differs ----------------------------------------------------------------------------- */

bool volume_equal(const struct volume *a, const struct volume *b)
{
    if (a == b)
        return true;
    if (a->version != b->version || !options_equal(&a->options, &b->options) ||
        !options_equal(&a->others, &b->others))
        return false;
    json_t *left = volume_to_json(a), *right = volume_to_json(b);
    bool is_equal = left && right && json_equal(left, right);
    json_decref(left);
    json_decref(right);
    return is_equal;
}

bool options_equal(const struct option_set *a, const struct option_set *b)
{
    if (a->count != b->count)
        return false;
    for (unsigned i = 0; i < a->count; i++)
        if (strcmp(a->pairs[i].key, b->pairs[i].key) != 0 ||
            strcmp(a->pairs[i].value, b->pairs[i].value) != 0)
            return false;
    return true;
}

bool config_equal(const struct config *a, const struct config *b)
{
    if (a->volume_count != b->volume_count || a->op_version != b->op_version ||
        a->options_version != b->options_version || !gfid_equal(&a->node, &b->node) ||
        !options_equal(&a->options, &b->options) || !members_equal(&a->members, &b->members))
        return false;
    for (unsigned i = 0; i < a->volume_count; i++)
        if (!volume_equal(a->volumes[i], b->volumes[i]))
            return false;
    return true;
}

/* --- to JSON ---------------------------------------------------------------------------------- */

static json_t *dropped_between(const struct config *from, const struct config *to)
{
    json_t *dropped = json_array();

    for (unsigned i = 0; dropped && i < from->volume_count; i++) {
        const char *name = from->volumes[i]->name;
        if (!config_volume(to, name) && json_array_append_new(dropped, json_string(name)) < 0) {
            json_decref(dropped);
            return NULL;
        }
    }
    return dropped;
}

/* A copy of `to` without the volumes that `from` has too. */
static struct config *news_between(const struct config *from, const struct config *to)
{
    struct config *news = config_copy(to);

    for (unsigned i = 0; news && i < to->volume_count; i++) {
        const struct volume *old = config_volume(from, to->volumes[i]->name);
        if (old && volume_equal(old, to->volumes[i]))
            config_drop_volume(news, old->name);
    }
    return news;
}

static json_t *change_with(const struct config *from, const struct config *to,
                           const struct config *news)
{
    char node[UUID_TEXT_SIZE];

    return json_pack("{s:I, s:o, s:{s:s}, s:o}", "base", (json_int_t)from->index, "dropped",
                     dropped_between(from, to), "nodes", own_key, gfid_format(&to->node, node),
                     "config", config_to_json(news));
}

json_t *change_between(const struct config *from, const struct config *to)
{
    AUTO(config) news = news_between(from, to);
    return news ? change_with(from, to, news) : NULL;
}

/* Into the list at the end of `bare`, which has none. 0, or less. */
static int volumes_print(FILE *out, const char *bare, const struct config *news)
{
    static const char end[] = "]}}"; /* of "volumes", "config" and the whole */
    size_t head = strlen(bare) - strlen(end);
    int ret = 0;

    assert(strcmp(bare + head, end) == 0 && bare[head - 1] == '[');
    fwrite(bare, 1, head, out);
    for (unsigned i = 0; i < news->volume_count && ret == 0; i++) {
        json_t *volume = volume_to_json(news->volumes[i]);
        if (i > 0)
            fputc(',', out);
        ret = volume ? json_dumpf(volume, out, JSON_COMPACT) : -1;
        json_decref(volume);
    }
    fputs(end, out);
    return ret;
}

char *change_text(const struct config *from, const struct config *to)
{
    AUTO(config) news = news_between(from, to);
    AUTO(config) none = news ? config_copy(news) : NULL;
    char *text = NULL;
    size_t size;

    while (none && none->volume_count > 0)
        config_drop_volume(none, none->volumes[none->volume_count - 1]->name);
    json_t *change = none ? change_with(from, to, none) : NULL;
    AUTO_FREE char *bare = change ? json_dumps(change, JSON_COMPACT) : NULL;
    json_decref(change);
    FILE *out = bare ? open_memstream(&text, &size) : NULL;
    if (!out)
        return NULL;
    int ret = volumes_print(out, bare, news);
    if (fclose(out) == 0 && ret == 0)
        return text;
    free(text);
    return NULL;
}

/* --- the short form --------------------------------------------------------------------------- */

static json_t *edited_between(const struct config *from, const struct config *news)
{
    json_auto_t *edited = json_array();

    for (unsigned i = 0; i < news->volume_count; i++) {
        const char *name = news->volumes[i]->name;
        if (config_volume(from, name) && json_array_append_new(edited, json_string(name)) < 0)
            return NULL;
    }
    return TAKE(edited);
}

/* What a patch starts from. */
static int original_make(const struct config *from, const json_t *edited, json_t **ret_original)
{
    AUTO(config) part = config_copy(from);

    if (!part)
        return -ENOMEM;
    while (part->volume_count > 0)
        volume_unref(part->volumes[--part->volume_count]);
    for (size_t i = 0; i < json_array_size(edited); i++) {
        const char *name = json_string_value(json_array_get(edited, i));
        const struct volume *volume = name ? config_volume(from, name) : NULL;
        const int ret = volume ? config_put_volume(part, volume_ref(volume)) : -EBADMSG;
        if (ret < 0)
            return ret;
    }
    *ret_original = config_to_json(part);
    return *ret_original ? 0 : -ENOMEM;
}

char *change_patch_text(const struct config *from, const struct config *to)
{
    AUTO(config) news = news_between(from, to);
    json_auto_t *whole = news ? change_with(from, to, news) : NULL;
    json_auto_t *edited = whole ? edited_between(from, news) : NULL;
    json_auto_t *original = NULL;

    if (!edited || original_make(from, edited, &original) < 0)
        return NULL;
    json_t *patch = patch_between(original, json_object_get(whole, "config"));
    /* The log recognizes this form by its first key. */
    json_auto_t *change = json_pack("{s:o, s:O}", "patch", patch, "edited", edited);
    json_object_del(whole, "config");
    return json_object_update(change, whole) == 0 ? json_dumps(change, JSON_COMPACT) : NULL;
}

static int news_read(const struct config *from, const json_t *change, struct config **ret_news)
{
    const json_t *patch = json_object_get(change, "patch");
    json_auto_t *original = NULL, *patched = NULL;

    if (!patch)
        return config_of_json(json_object_get(change, "config"), ret_news);
    int ret = original_make(from, json_object_get(change, "edited"), &original);
    if (ret == 0)
        ret = patch_apply(original, patch, &patched);
    return ret < 0 ? ret : config_of_json(patched, ret_news);
}

/* --- from JSON -------------------------------------------------------------------------------- */

/* What of `from` stays as it is, into `to`, which has the news. */
static int keep_volumes(const struct config *from, const json_t *dropped, struct config *to)
{
    int ret = 0;
    size_t i;
    json_t *name;
    AUTO(config) kept = config_copy(from);

    if (!kept)
        return -ENOMEM;
    json_array_foreach(dropped, i, name) {
        if (!json_is_string(name))
            return -EBADMSG;
        config_drop_volume(kept, json_string_value(name));
    }
    for (unsigned v = 0; v < kept->volume_count && ret == 0; v++)
        if (!config_volume(to, kept->volumes[v]->name))
            ret = config_put_volume(to, volume_ref(kept->volumes[v]));
    return ret;
}

int change_apply(const struct config *from, const json_t *change, struct config **ret_to)
{
    const json_t *dropped = json_object_get(change, "dropped");
    const char *node = command_text(json_object_get(change, "nodes"), own_key, NULL);
    AUTO(config) to = NULL;

    if (!json_is_array(dropped))
        return -EBADMSG;
    if (command_number(change, "base", -1) != (int64_t)from->index)
        return -ESTALE;
    int ret = news_read(from, change, &to);
    if (ret < 0)
        return ret;
    to->node = from->node;
    if (node && gfid_parse(node, &to->node) < 0)
        return -EBADMSG;
    ret = keep_volumes(from, dropped, to);
    if (ret == 0)
        *ret_to = TAKE(to);
    return ret;
}

/* --- in words --------------------------------------------------------------------------------- */

static void say(char text[CHANGE_TEXT_SIZE], const char *format, ...) printf_like(2, 3);
static void say(char text[CHANGE_TEXT_SIZE], const char *format, ...)
{
    size_t used = strlen(text);
    va_list args;

    va_start(args, format);
    vsnprintf(text + used, CHANGE_TEXT_SIZE - used, format, args);
    va_end(args);
}

static void describe_volume(const struct volume *from, const struct volume *to,
                            char text[CHANGE_TEXT_SIZE])
{
    json_t *old = volume_to_json(from), *new = volume_to_json(to), *value;
    const char *key, *comma = ":";

    say(text, "volume %s", to->name);
    json_object_foreach(new, key, value) {
        if (json_equal(value, json_object_get(old, key)))
            continue;
        say(text, "%s %s", comma, key);
        comma = ",";
    }
    json_decref(old);
    json_decref(new);
}

void change_describe(const struct config *from, const struct config *to,
                     char text[CHANGE_TEXT_SIZE])
{
    const char *between = "";

    text[0] = '\0';
    for (unsigned i = 0; i < to->volume_count; i++) {
        const struct volume *old = config_volume(from, to->volumes[i]->name);
        if (old && volume_equal(old, to->volumes[i]))
            continue;
        say(text, "%s", between);
        between = "; ";
        if (old)
            describe_volume(old, to->volumes[i], text);
        else
            say(text, "volume %s is new", to->volumes[i]->name);
    }
    for (unsigned i = 0; i < from->volume_count; i++)
        if (!config_volume(to, from->volumes[i]->name)) {
            say(text, "%svolume %s is gone", between, from->volumes[i]->name);
            between = "; ";
        }
    if (!options_equal(&from->options, &to->options) || from->op_version != to->op_version) {
        say(text, "%soptions of the pool", between);
        between = "; ";
    }
    if (!members_have_same_peers(&from->members, &to->members, &to->node)) {
        say(text, "%speers", between);
        between = "; ";
    }
    if (!gfid_equal(&from->node, &to->node))
        say(text, "%sthis server's uuid", between);
}
