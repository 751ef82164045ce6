/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volgen/browse.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "mgmt/config/records/served.h"
#include "mgmt/config/records/snapshot.h"

bool browse_name_is_valid(const char *name)
{
    return name[0] == '.' && strlen(name) <= SNAPSHOT_NAME_MAX && snapshot_name_is_valid(name + 1);
}

/* Without the login, which would be readable in the client's log. */
static void snapshot_put_volfile(struct volgen *gen, const struct snapshot *record)
{
    AUTO(volume) volume = snapshot_volume(gen->config, record);
    AUTO_FREE char *key = volgen_format(gen, "snapshot.%s", record->name);
    AUTO_FREE char *text = NULL;
    char id[UUID_TEXT_SIZE];
    int ret = volume && key
                  ? volgen_client_over(gen->config, volume, false, gen->route, VOLGEN_VIEW, &text)
                  : -ENOMEM;
    AUTO_FREE char *encoded = ret < 0 ? NULL : malloc(strlen(text) / 3 * 4 + 5);

    if (!encoded) {
        gen->error = ret ?: -ENOMEM;
        return;
    }
    EVP_EncodeBlock((uint8_t *)encoded, (const uint8_t *)text, (int)strlen(text));
    volgen_put(gen, key, "%s:%s", gfid_format(&volume->id, id), encoded);
}

void browse_volgen(struct volgen *gen)
{
    const char *directory = volgen_value(gen, BROWSE_DIRECTORY_OPTION);

    if (!volgen_is_on(gen, BROWSE_OPTION))
        return;
    AUTO(snapshot) records = snapshots_reverse(snapshots_of(gen->volume, SNAPSHOT_READY));
    volgen_layer(gen, "features/snapshots", "snapview-client"); /* Samba sets options by name */
    for_each_snapshot(record, records)                          /* the text reverses them */
        if (record->active == ANSWER_YES)
            snapshot_put_volfile(gen, record);
    if (browse_name_is_valid(directory)) /* earlier releases stored any value */
        volgen_put(gen, "snapshot-directory", "%s", directory);
    volgen_put(gen, "show-snapshot-directory", "%s",
               volgen_is_on(gen, "features.show-snapshot-directory") ? "on" : "off");
    volgen_put(gen, "version", "%llu", (unsigned long long)gen->volume->version);
}
