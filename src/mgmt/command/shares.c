/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/shares.h"

#include <string.h>
#include <strings.h>

static const char *const share_keys[] = { "user.smb", "user.cifs" };

void samba_share_warn(struct change *change)
{
    for (size_t i = 0; change->volume && i < ARRAY_SIZE(share_keys); i++) {
        const char *value = volume_option(change->volume, share_keys[i]);
        bool is_on = false;
        if (value && option_parse_bool(value, &is_on) < 0)
            change_note(change, "Warning: %s is '%s', which is neither on nor off.", share_keys[i],
                        value);
        for (unsigned j = 0; is_on && j < change->next->volume_count; j++) {
            const char *other = change->next->volumes[j]->name;
            if (strcasecmp(other, change->name) == 0 && strcmp(other, change->name) != 0)
                change_note(change,
                            "Warning: Samba ignores letter case, so share only one of %s and %s.",
                            change->name, other);
        }
    }
}

bool samba_share_differs(const struct volume *old, const struct volume *now)
{
    for (size_t i = 0; i < ARRAY_SIZE(share_keys); i++) {
        const char *key = share_keys[i];
        const char *was = old && old->status == VOLUME_STARTED ? volume_option(old, key) : NULL;
        const char *is = now && now->status == VOLUME_STARTED ? volume_option(now, key) : NULL;
        if (strcmp(was ?: "", is ?: "") != 0)
            return true;
    }
    return false;
}
