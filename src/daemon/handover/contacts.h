/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a mount has learnt of the pool: its servers, and the addresses of their names. A successor
 * needs both if the server of the command line is off, or the name server is.
 *
 *     server PORT HOST
 *     address ADDRESS NAME
 */
#pragma once

#include "daemon/service.h"

/* Owned. NULL: no memory. */
char *contacts_format(const struct service *service) nowait;
/* Before any other server is added. The text may be NULL. */
void contacts_adopt(const char *text, struct manager *manager) nowait;
/* Leaves them in the ledger, if there is one. */
void contacts_store(const struct service *service);
