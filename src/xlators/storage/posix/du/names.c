/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/du/names.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum {
    NAME_OVERHEAD = 40, /* of malloc, and in the list */
    BATCH_MIN = 8,      /* names, whatever the limit */
};

static size_t cost_of(const char *name)
{
    return strlen(name) + NAME_OVERHEAD;
}

static void names_cut(struct du_names *names, size_t count)
{
    while (names->count > count)
        free(names->list[--names->count]);
    names->bytes = 0;
    for (size_t i = 0; i < count; i++)
        names->bytes += cost_of(names->list[i]);
}

void du_names_begin(struct du_names *names, size_t bytes_max)
{
    names_cut(names, 0);
    free(names->list);
    free(names->end);
    *names = (struct du_names){ .bytes_max = bytes_max, .current = names->current };
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void du_names_sort(struct du_names *names)
{
    if (names->count > 1)
        qsort(names->list, names->count, sizeof(*names->list), name_compare);
}

static void names_halve(struct du_names *names)
{
    du_names_sort(names);
    free(names->end);
    names->end = TAKE(names->list[names->count / 2]);
    names->has_more = true;
    names_cut(names, names->count / 2);
}

int du_names_offer(struct du_names *names, const char *name)
{
    if ((names->current && strcmp(name, names->current) <= 0) ||
        (names->end && strcmp(name, names->end) >= 0))
        return 0;
    if (names->count == names->capacity) {
        const size_t capacity = MAX(2 * names->capacity, (size_t)BATCH_MIN);
        char **list = reallocarray(names->list, capacity, sizeof(*list));
        if (!list)
            return -ENOMEM;
        names->list = list;
        names->capacity = capacity;
    }
    if (!(names->list[names->count] = strdup(name)))
        return -ENOMEM;
    names->count++;
    names->bytes += cost_of(name);
    if (names->bytes > names->bytes_max && names->count >= 2 * BATCH_MIN)
        names_halve(names);
    return 0;
}

bool du_names_next(struct du_names *names)
{
    while (names->next < names->count) {
        char *name = TAKE(names->list[names->next]);
        names->next++;
        /* A listing can have a name twice if it was removed and made again meanwhile. */
        const bool is_new = !names->current || strcmp(name, names->current) != 0;
        free(names->current);
        names->current = name;
        if (is_new)
            return true;
    }
    return false;
}

void du_names_fini(struct du_names *names)
{
    du_names_begin(names, 0);
    free(TAKE(names->current));
}
