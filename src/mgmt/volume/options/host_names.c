/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/options/host_names.h"

#include <errno.h>

#include "core/address.h"
#include "core/env_names.h"
#include "rpc/json_fields.h"

enum {
    NAMES_WAIT_MS = 1000,
    NAMES_POLL_MS = 10
};

/* A client's name may not exist yet, so that is no error. A slow name server gets no warning. */
void unknown_names_note(json_t *reply, const char *list)
{
    const uint64_t until_ns = env_now_ns() + NAMES_WAIT_MS * NS_PER_MS;

    address_list_refresh(list);
    for (char name[ADDRESS_NAME_SIZE]; address_list_next_name(&list, name);) {
        while (env_name_state(name).is_running && env_now_ns() < until_ns)
            env_sleep(NAMES_POLL_MS * NS_PER_MS);
        const struct env_name_state state = env_name_state(name);
        const char *notes = field_text(reply, "notes");
        if (!state.is_running && state.error == -ENOENT)
            field_put(reply, "notes",
                      json_sprintf("%s%sWarning: this name has no address, so it matches no "
                                   "client: %s",
                                   notes, *notes ? "\n" : "", name));
    }
}
