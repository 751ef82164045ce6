/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `glusterfsd recount-shards SOCKET VOLUME`: a client that corrects the disk usage of every sharded
 * file. It goes into the background, and at its end prints one line: how many files it has
 * corrected, or what has failed. glusterd runs it for `volume quota verify`. */
#pragma once

#define RECOUNT_SHARDS_VERB "recount-shards"

/* argv begins with the verb. */
int recount_shards_main(int argc, char **argv);
