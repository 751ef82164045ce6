/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of daemons that glusterd supervises. */
#include "mgmt/services.h"

const struct service_kind service_kinds[] = {
    { 0 },
};
