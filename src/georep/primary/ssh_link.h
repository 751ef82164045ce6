/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A link to the secondary through an ssh process of its own.
 *
 *     ret = ssh_link_open(&ssh, session, host, GSYNCD_VERB, errors);
 *     ssh_link_close(&ssh);      // also after a failure
 */
#pragma once

#include <jansson.h>
#include <sys/types.h>

#include "georep/link.h"

struct ssh_link {
    struct link link;
    pid_t pid; /* 0: there is no process */
};

/* errors: for ssh's standard error. */
must_check int ssh_link_open(struct ssh_link *ssh, const json_t *session, const char *host,
                             const char *command, int errors);
/* Its calls then fail. */
void ssh_link_kill(const struct ssh_link *ssh) nowait;
/* No call may be running. */
void ssh_link_close(struct ssh_link *ssh);

/* One session carries 2 MiB in a round trip. If the main link has more to send to a distant site,
 * this opens further ones beside it. It returns after that link has broken, with those closed. */
void ssh_link_widen(struct ssh_link *main, const json_t *session, const char *host);
