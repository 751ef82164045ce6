/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Apart from heal_service.c, so that the volfile generator does not depend on the supervisor. */
#include "mgmt/process/services/heal_service.h"

json_t *heal_brick_id(const struct volume *volume, unsigned index)
{
    const char *id = volume->bricks[index].id;

    return id ? json_string(id) : json_sprintf("%s-client-%u", volume->name, index);
}
