/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What stands in a working directory besides the configuration: directories that tools and a
 * genuine glusterd look for, and the groups of `volume set VOLUME group NAME`. Blocks: inside
 * hop. */
#pragma once

#include "core/auto.h"

/* Makes what is missing; what is there stays as it is. */
must_check int store_setup(int root);
