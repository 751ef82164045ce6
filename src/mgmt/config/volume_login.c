/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/volume_login.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Lines of the volume's info file. */
#define RENEWAL_KEY "mortar-login" /* "due", "next USER PASSWORD" or "former USER PASSWORD" */
#define HANDLE_KEY "mortar-handle-key"

void volume_login_clear(struct volume *volume)
{
    free(TAKE(volume->username));
    free(TAKE(volume->password));
    option_set_drop(&volume->others, RENEWAL_KEY);
    option_set_drop(&volume->others, HANDLE_KEY);
}

static char *secret_make(void)
{
    gfid_t secret;
    char text[UUID_TEXT_SIZE];

    gfid_generate(&secret);
    return strdup(gfid_format(&secret, text));
}

int volume_login_create(struct volume *volume)
{
    volume_login_clear(volume);
    volume->username = secret_make();
    volume->password = secret_make();
    return volume->username && volume->password ? 0 : -ENOMEM;
}

const char *volume_handle_key(const struct volume *volume)
{
    return option_set_get(&volume->others, HANDLE_KEY) ?: volume->password;
}

bool volume_login_is_renewing(const struct volume *volume)
{
    return option_set_get(&volume->others, RENEWAL_KEY);
}

bool volume_login_is_switching(const struct volume *volume)
{
    const char *text = option_set_get(&volume->others, RENEWAL_KEY);

    return text && strncmp(text, "former ", strlen("former ")) == 0;
}

bool volume_login_spare(const struct volume *volume, struct volume_login *ret_login)
{
    const char *text = option_set_get(&volume->others, RENEWAL_KEY);

    static_assert(LOGIN_TEXT_SIZE == 256, "the format's widths");
    return text && sscanf(text, "%*s %255s %255s", ret_login->user, ret_login->password) == 2;
}

int volume_login_revoke(struct volume *volume)
{
    if (!volume->username || !volume->password)
        return 0;
    int ret = option_set_get(&volume->others, HANDLE_KEY)
                  ? 0
                  : option_set_put(&volume->others, HANDLE_KEY, volume->password);
    return ret < 0 ? ret : option_set_put(&volume->others, RENEWAL_KEY, "due");
}

static int spare_put(struct volume *volume, const char *stage, const char *user,
                     const char *password)
{
    char text[3 * LOGIN_TEXT_SIZE];

    snprintf(text, sizeof(text), "%s %s %s", stage, user, password);
    return option_set_put(&volume->others, RENEWAL_KEY, text);
}

static int next_choose(struct volume *volume)
{
    char texts[2][UUID_TEXT_SIZE];
    gfid_t user, password;

    gfid_generate(&user);
    gfid_generate(&password);
    return spare_put(volume, "next", gfid_format(&user, texts[0]),
                     gfid_format(&password, texts[1]));
}

int volume_login_advance(struct volume *volume)
{
    struct volume_login next;

    assert(volume_login_is_renewing(volume));
    if (volume_login_is_switching(volume) || !volume->username || !volume->password) {
        option_set_drop(&volume->others, RENEWAL_KEY);
        return 0;
    }
    if (!volume_login_spare(volume, &next))
        return next_choose(volume);
    int ret = spare_put(volume, "former", volume->username, volume->password);
    free(volume->username);
    free(volume->password);
    volume->username = strdup(next.user);
    volume->password = strdup(next.password);
    return volume->username && volume->password ? ret : -ENOMEM;
}
