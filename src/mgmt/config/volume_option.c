/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/volume_option.h"

#include <stdio.h>
#include <string.h>

#include "mgmt/config/records/bitrot.h"

static const struct volume_option options[] = {
#include "mgmt/options_table.h"
};

/* --- the table -------------------------------------------------------------------------------- */

const struct volume_option *volume_option_at(unsigned index)
{
    return index < ARRAY_SIZE(options) ? &options[index] : NULL;
}

static const char *name_of(const char *key) /* without its domain */
{
    const char *dot = strchr(key, '.');
    return dot ? dot + 1 : key;
}

static const struct volume_option *find_by_name(const char *name)
{
    const struct volume_option *found = NULL;

    for (unsigned i = 0; i < ARRAY_SIZE(options); i++) {
        if (strcmp(name_of(options[i].key), name) != 0)
            continue;
        if (found && strcmp(found->key, options[i].key) != 0)
            return NULL; /* it could be either */
        found = found ? found : &options[i];
    }
    return found;
}

const struct volume_option *volume_option_find(const char *key)
{
    if (!strchr(key, '.'))
        return find_by_name(key);
    for (unsigned i = 0; i < ARRAY_SIZE(options); i++)
        if (strcmp(options[i].key, key) == 0)
            return &options[i];
    return NULL;
}

const char *volume_option_respell(const char *key, const char *value,
                                  char buffer[QUANTITY_TEXT_SIZE])
{
    const struct volume_option *option = volume_option_find(key);

    return option ? quantity_respell(option->type, option->unit_ns, value, buffer) : value;
}

/* --- what is in force ------------------------------------------------------------------------- */

/* Of the pool's version: it is no option that is kept among the others. NULL: another key. */
static const char *version_value(const struct config *config, const char *key)
{
    static _Thread_local char text[16];
    bool is_latest = strcmp(key, "cluster.max-op-version") == 0;

    if (!is_latest && strcmp(key, "cluster.op-version") != 0)
        return NULL;
    snprintf(text, sizeof(text), "%u",
             is_latest ? MAX(config->op_version, (unsigned)OP_VERSION_MAX) : config->op_version);
    return text;
}

const char *volume_option_value(const struct config *config, const struct volume *volume,
                                const struct volume_option *option, bool *ret_is_default)
{
    const char *value = volume ? volume_option(volume, option->key) : NULL;

    if (!value && option->is_of_pool)
        value = option_set_get(&config->options, option->key);
    if (!value)
        value = version_value(config, option->key);
    *ret_is_default = false;
    if (value)
        return value;
    if (volume && strcmp(option->key, "cluster.quorum-type") == 0 && volume->replica % 2 == 1 &&
        volume->replica > 1)
        return "auto"; /* more than half can be told apart from the rest */
    if (volume && strcmp(option->key, BITROT_OPTION) == 0 && bitrot_is_on(volume))
        return "on";
    *ret_is_default = !option->is_written || !volume;
    return option->fallback;
}

/* --- names that were meant -------------------------------------------------------------------- */

enum { DISTANCE_TEXT_MAX = 64 };

/* Letters to add, drop or change. */
static unsigned distance(const char *a, const char *b, size_t b_bytes)
{
    unsigned row[DISTANCE_TEXT_MAX + 1];
    size_t a_bytes = strnlen(a, DISTANCE_TEXT_MAX);

    for (unsigned i = 0; i <= a_bytes; i++)
        row[i] = i;
    for (unsigned j = 0; j < b_bytes; j++) {
        unsigned corner = row[0]++;
        for (unsigned i = 0; i < a_bytes; i++) {
            unsigned changed = corner + (a[i] != b[j]);
            corner = row[i + 1];
            row[i + 1] = MIN(changed, MIN(corner, row[i]) + 1);
        }
    }
    return row[a_bytes];
}

/* A domain, or what stands between the first and the second dot. */
struct word {
    const char *text;
    size_t bytes;
    unsigned distance; /* from what was typed */
};

static struct word word_at(const char *text, const char *typed)
{
    size_t bytes = strcspn(text, ".");
    return (struct word){ text, bytes, distance(typed, text, bytes) };
}

static int word_compare(const struct word *a, const struct word *b)
{
    int order = memcmp(a->text, b->text, MIN(a->bytes, b->bytes));
    return order ? order : (a->bytes > b->bytes) - (a->bytes < b->bytes);
}

/* Puts word among the two nearest, the first of the alphabet before others as near. */
static void word_offer(struct word best[2], struct word word)
{
    for (unsigned i = 0; i < 2; i++) {
        int order = best[i].text ? word_compare(&word, &best[i]) : -1;
        if (best[i].text && order == 0)
            return;
        if (word.distance > best[i].distance || (word.distance == best[i].distance && order > 0))
            continue;
        struct word worse = best[i];
        best[i] = word;
        word = worse;
        if (!word.text)
            return;
    }
}

static struct word nearest_domain(const char *key)
{
    struct word best[2] = { { NULL, 0, ~0u }, { NULL, 0, ~0u } };
    char domain[DISTANCE_TEXT_MAX];

    snprintf(domain, sizeof(domain), "%.*s", (int)MIN(strcspn(key, "."), sizeof(domain) - 1), key);
    for (unsigned i = 0; i < ARRAY_SIZE(options); i++)
        word_offer(best, word_at(options[i].key, domain));
    return best[0];
}

void volume_option_hint(const char *key, char *text, size_t size)
{
    struct word domain = strchr(key, '.') ? nearest_domain(key) : (struct word){ .text = NULL };
    struct word best[2] = { { NULL, 0, ~0u }, { NULL, 0, ~0u } };
    const char *typed = name_of(key);

    for (unsigned i = 0; i < ARRAY_SIZE(options); i++) {
        struct word other = word_at(options[i].key, "");
        if (!domain.text || word_compare(&domain, &other) == 0)
            word_offer(best, word_at(name_of(options[i].key), typed));
    }
    bool is_sure = strncmp(best[0].text, typed, strlen(typed)) == 0 || !best[1].text;
    int used = domain.text ? snprintf(text, size, "%.*s.", (int)domain.bytes, domain.text) : 0;
    used += snprintf(text + used, size - (size_t)used, "%.*s", (int)best[0].bytes, best[0].text);
    if (!is_sure)
        snprintf(text + used, size - (size_t)used, " or %s%.*s", domain.text ? "..." : "",
                 (int)best[1].bytes, best[1].text);
}
