/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `glusterfs gsyncd`: geo-replication's worker and agent, and the authorization of keys. */
#pragma once

/* argv[0] is "gsyncd". Each returns the exit status. */
int gsyncd_main(int argc, char **argv);
int worker_main(int argc, char **argv);
