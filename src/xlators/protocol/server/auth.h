/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who may mount: the address and login rules of a brick's options (spec/wire.md 5.3).
 *
 *     enum auth_answer answer = auth_decide(xl, &request);
 */
#pragma once

#include "core/env.h"
#include "graph/xlator.h"

struct auth_request {
    const char *brick;            /* name of the exported volume */
    const char *subdir;           /* "/dir", or "/" */
    const char *user, *password;  /* NULL: not given */
    const char *tls_name;         /* in the client's certificate; NULL: no TLS */
    const struct env_address *peer;
    bool allow_insecure;          /* ports >= 1024 are welcome */
    bool has_key;                 /* that a secured pool admits to this volume */
    bool strict_accept;           /* without credentials: rejected */
};

/* AUTH_UNRESOLVED: it depends on a host name for which the name service has never answered.
 * The last two are refusals that `gluster volume allow` lifts. */
enum auth_answer { AUTH_REJECT, AUTH_ACCEPT, AUTH_DONT_CARE, AUTH_UNRESOLVED, AUTH_UNKNOWN_HOST,
                   AUTH_UNKNOWN_USER };

/* Any module's reject rejects, else any accept accepts, else rejected. Over TLS the name in the
 * certificate counts in place of user and password. *ret_trusted: the volume's own user name and
 * password were given. May wait (host names are resolved). */
enum auth_answer auth_decide(const struct xlator *xl, const struct auth_request *request,
                             bool *ret_trusted);
/* Whether the request's user and password are valid now. */
bool auth_login_is_valid(const struct xlator *xl, const struct auth_request *request) nowait;
/* Of a client that was accepted, after the rules changed: whether it still is. is_trusted stands
 * for its user and password. */
must_check enum auth_answer auth_stays(const struct xlator *xl, const struct auth_request *request,
                                       bool is_trusted);
/* Looks up the rules' host names in the background, so that they are known in an outage. */
void auth_refresh_names(const struct option_set *rules) nowait;
/* Logs the rules for a brick that is not there: its name is misspelt, and the rule does nothing. */
void auth_report_strays(const struct xlator *xl);
