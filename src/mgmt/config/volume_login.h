/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Replaces a volume's internal user name and password, which a detached server still knows.
 *
 * Each stage is one committed change, so that the pool's own clients always have a login that the
 * bricks accept:
 *
 *     due  ->  bricks also accept a new login  ->  clients use it  ->  the old one is dropped
 *
 * The new login is chosen after the detach, because the detached server receives that change. */
#pragma once

#include "mgmt/config/config.h"

enum {
    LOGIN_TEXT_SIZE = 256
};

struct volume_login {
    char user[LOGIN_TEXT_SIZE], password[LOGIN_TEXT_SIZE];
};

/* Removes every secret of the login. */
void volume_login_clear(struct volume *volume) nowait;
/* Gives a volume that has no clients a new login. -ENOMEM. */
must_check int volume_login_create(struct volume *volume) nowait;
/* Starts a renewal, or starts it again. -ENOMEM. */
must_check int volume_login_revoke(struct volume *volume) nowait;
bool volume_login_is_renewing(const struct volume *volume) nowait;
/* Whether clients have been given the new login, and bricks still accept the old one. */
bool volume_login_is_switching(const struct volume *volume) nowait;
/* Moves a renewal to its next stage. -ENOMEM. */
must_check int volume_login_advance(struct volume *volume) nowait;
/* The second login that bricks accept during a renewal. False: there is none. */
bool volume_login_spare(const struct volume *volume, struct volume_login *ret_login) nowait;
/* Signs NFS file handles, which must outlive renewals: the volume's first password. */
const char *volume_handle_key(const struct volume *volume) nowait;
