/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options that export a volume through Samba. Hook scripts create the shares. */
#pragma once

#include "mgmt/command/change.h"

/* Notes a value or a name with which the volume's share would not work. */
void samba_share_warn(struct change *change) nowait;
/* Either volume may be NULL. */
bool samba_share_differs(const struct volume *old, const struct volume *now) nowait;
