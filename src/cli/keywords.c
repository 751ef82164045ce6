/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/keywords.h"

#include <stdio.h>
#include <string.h>

#include "core/nearest.h"
#include "core/process.h"
#include "rpc/json_name.h"

bool keywords_take(struct order *order, unsigned from, const char *const *keywords)
{
    for (unsigned i = from; i < order->count; i += 2) {
        const char *word = order->args[i], *const *known = keywords;
        while (*known && strcmp(*known, word) != 0)
            known++;
        const char *problem = !*known                                 ? "is not expected here"
                              : json_object_get(order->request, word) ? "is given twice"
                              : i + 1 == order->count                 ? "needs a value"
                                                                      : NULL;
        if (problem) {
            complain("'%s' %s", word, problem);
            return false;
        }
        order_set(order, word, json_string(order->args[i + 1]));
    }
    return true;
}

void keyword_make_absolute(struct order *order, const char *keyword)
{
    if (!json_object_get(order->request, keyword))
        return;
    AUTO_FREE char *path = process_path(order_text(order, keyword));
    order_set(order, keyword, path ? name_to_json(path) : NULL);
}

void word_hint(const char *word, const char *const *choices)
{
    struct nearest nearest = { .typed = word };
    char all[256] = "";

    for (; *choices; choices++) {
        nearest_offer(&nearest, *choices, strlen(*choices));
        snprintf(all + strlen(all), sizeof(all) - strlen(all), "%s%s", *all ? ", " : "", *choices);
    }
    if (nearest.name[0])
        complain("Hint: did you mean %s?", nearest.name);
    else
        complain("Hint: the choices are %s.", all);
}
