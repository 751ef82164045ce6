/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Recalls descriptor leases before a command that would be untrue while clients bypass the bricks.
 *
 *     ret = leases_recall(change, RECALL_WRITERS);       // in a prepare function */
#pragma once

#include "mgmt/command/change.h"

enum recall_scope {
    RECALL_WRITERS,
    RECALL_ALL,
};

/* Refuses the change, naming files and holders, if leases stay out. On success the bricks grant no
 * such lease for some seconds. It addresses the volume as it is before the change. */
must_check int leases_recall(struct change *change, enum recall_scope scope);
/* Recalls the writers if the change turns on features.read-only or features.barrier. */
must_check int leases_recall_for_options(struct change *change);
command_fn leases_inspect_here;
