/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "objects.h"

#include "../world.h"

struct object objects[VALUES_MAX] = { [ROOT] = { .is_dir = true } };
unsigned object_count = ROOT + 1;
const char *const name_texts[NAMES] = { "a", "b", "c", "d", "p", "q" };

static struct removal *removals; /* in flight */

unsigned object_new(unsigned parent, bool is_dir, const gfid_t *gfid)
{
    assert(object_count < VALUES_MAX);
    objects[object_count] = (struct object){ .gfid = *gfid, .is_dir = is_dir, .parent = parent };
    return object_count++;
}

unsigned object_find(const gfid_t *gfid)
{
    for (unsigned i = ROOT; i < object_count; i++)
        if (gfid_equal(&objects[i].gfid, gfid))
            return i;
    return 0;
}

bool object_is_established(unsigned object)
{
    for (; object != ROOT; object = objects[object].parent)
        if (!update_is_stable(objects[object].birth, NEVER))
            return false;
    return true;
}

bool object_must_exist(unsigned object)
{
    for (const struct removal *removal = removals; removal; removal = removal->next)
        if (variable_allowed(removal->name, removal->begun) & VALUE(object))
            return false;
    return objects[object].removals == 0 && object_is_established(object);
}

void removal_begin(struct removal *removal, struct variable *name)
{
    *removal = (struct removal){ name, history_now(), removals };
    removals = removal;
}

void removal_end(struct removal *removal, enum outcome outcome)
{
    value_set victims = variable_allowed(removal->name, removal->begun);
    struct removal **link = &removals;

    while (*link != removal)
        link = &(*link)->next;
    *link = removal->next;
    for (unsigned i = ROOT; i < object_count && outcome != OUTCOME_REFUSED; i++)
        objects[i].removals += (victims & VALUE(i)) != 0;
}
