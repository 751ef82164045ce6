/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Volume files, made from the configuration (spec/volfile.md 5).
 *
 *     ret = volgen_by_id(config, "test", true, &text);       // what a mount gets
 */
#pragma once

#include "mgmt/config/config.h"

/* Ends the volfile ID of Mortar's clients, which have layers that GlusterFS could not load. */
#define MORTAR_SUFFIX "+mortar"

/* All texts are the caller's, to free. -ENOMEM. */

/* What a brick of this release is given. The stored volfile is GlusterFS's, for the way back. */
must_check int volgen_brick_served(const struct config *config, const struct volume *volume,
                                   unsigned index, char **ret_text);
must_check int volgen_brick(const struct config *config, const struct volume *volume,
                            unsigned index, char **ret_text);
/* trusted: with the credentials of the pool's own clients. */
must_check int volgen_client(const struct config *config, const struct volume *volume, bool trusted,
                             char **ret_text);
/* For the pool's own clients: the heal daemon, a rebalance, and thin clients with their server. */
must_check int volgen_healer(const struct config *config, const struct volume *volume,
                             char **ret_text);
must_check int volgen_own_healer(const struct config *config, const struct volume *volume,
                                 char **ret_text); /* the sets with a brick here, or -ENOENT */
must_check int volgen_rebalancer(const struct config *config, const struct volume *volume,
                                 char **ret_text);
/* As the daemons fetch them: they also name this server's bricks, whose processes may have started
 * under a former UUID. The stored files stay as GlusterFS writes them. */
must_check int volgen_healer_served(const struct config *config, const struct volume *volume,
                                    char **ret_text);
must_check int volgen_rebalancer_served(const struct config *config, const struct volume *volume,
                                        char **ret_text);
must_check int volgen_proxy(const struct config *config, const struct volume *volume,
                            char **ret_text);
must_check int volgen_thin_client(const struct config *config, const struct volume *volume,
                                  char **ret_text);
/* What GETSPEC asks for by key (spec/volfile.md 5.1). -ENOENT; -EINVAL: an id that no name can be;
 * -EPERM: it holds the password of the pool's own clients, and is not for strangers. */
must_check int volgen_by_id(const struct config *config, const char *id, bool trusted,
                            char **ret_text);
/* Each file that belongs into vols/NAME: put(name, text, arg); ends at its first failure. */
must_check int volgen_files(const struct config *config, const struct volume *volume,
                            int (*put)(const char *name, const char *text, void *arg), void *arg);
