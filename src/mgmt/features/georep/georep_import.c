/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's sessions: a line of the volume's info, and gsyncd.conf on each server. */
#include "mgmt/features/georep/georep.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>

#include "rpc/georep.h"
#include "rpc/json_fields.h"

enum {
    CONF_BYTES_MAX = 64 << 10,
    ID_LENGTH = UUID_TEXT_SIZE - 1,
};

static bool is_numbered(const char *key, const char *word)
{
    const size_t length = strlen(word);

    return strncmp(key, word, length) == 0 && key[length] &&
           !key[length + strspn(key + length, "0123456789")];
}

/* NODE:[ssh://][USER@]HOST::VOLUME[:ID] */
json_t *geo_import_line(const char *key, const char *value)
{
    if ((!is_numbered(key, "secondary") && !is_numbered(key, "slave")) ||
        strlen(value) <= ID_LENGTH || value[ID_LENGTH] != ':')
        return NULL;
    AUTO_FREE char *copy = strdup(value + ID_LENGTH + 1);
    char *host = copy, *last = copy ? strrchr(copy, ':') : NULL;
    const char *id = "", *user = "root";
    gfid_t parsed;

    if (last && gfid_parse(last + 1, &parsed) == 0) {
        id = last + 1;
        *last = '\0';
        last = strrchr(copy, ':');
    }
    if (!last || last == copy || last[-1] != ':')
        return NULL;
    last[-1] = '\0';
    host += strncmp(host, "ssh://", strlen("ssh://")) == 0 ? strlen("ssh://") : 0;
    if (strchr(host, '@'))
        user = strsep(&host, "@");
    json_auto_t *session = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:{}}", "imported", key,
                                     "user", user, "host", host, "secondary", last + 1, "id", id,
                                     "state", "Stopped", "config");
    return session && geo_session_is_plain(session) ? TAKE(session) : NULL;
}

static char *trimmed(char *text)
{
    size_t length = strlen(text += strspn(text, " \t"));

    while (length > 0 && strchr(" \t\r", text[length - 1]))
        text[--length] = '\0';
    return text;
}

json_t *geo_import_conf(const char *text)
{
    AUTO_FREE char *copy = strdup(text);
    json_auto_t *values = copy ? json_object() : NULL;

    for (char *rest = copy, *value; values && (value = strsep(&rest, "\n")) != NULL;) {
        char *key = trimmed(strsep(&value, "="));
        if (!value || strchr("#;[", *key))
            continue;
        for (char *at = key; *at; at++)
            *at = *at == '-' ? '_' : *at;
        if (json_object_set_new(values, key, json_string(trimmed(value))) < 0)
            return NULL;
    }
    return TAKE(values);
}

int geo_import_read(const char *path, json_t **ret_values)
{
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    AUTO_FREE char *text = calloc(1, CONF_BYTES_MAX + 1);

    if (fd < 0 && fd != -ENOENT)
        return fd;
    const struct iovec iov = { text, CONF_BYTES_MAX };
    const ssize_t length = !text ? -ENOMEM : fd < 0 ? 0 : env_preadv(fd, &iov, 1, 0);
    if (length < 0 || length == CONF_BYTES_MAX)
        return length < 0 ? (int)length : -EFBIG;
    *ret_values = geo_import_conf(text);
    return *ret_values ? 0 : -EBADMSG;
}

/* GlusterFS copies each shard by itself, so a sharded file's times tell nothing. */
int64_t geo_import_synced_s(const struct config *config, const struct volume *volume,
                            const char *secondary_id)
{
    int64_t earliest_s = volume_has(volume, "features.shard") ? 1 : INT64_MAX;
    char name[XATTR_NAME_MAX + 1], id[UUID_TEXT_SIZE];

    snprintf(name, sizeof(name), "trusted.glusterfs.%s.%.36s.stime", gfid_format(&volume->id, id),
             secondary_id);
    for (unsigned i = 0; i < volume->brick_count; i++) {
        uint32_t stime[2] = { 0 };
        if (!gfid_equal(&volume->bricks[i].node, &config->node))
            continue;
        if (env_getxattr(volume->bricks[i].path, name, stime, sizeof(stime), true) != sizeof(stime))
            return 1;
        earliest_s = MIN(earliest_s, MAX((int64_t)(int32_t)be32toh(stime[0]), 1));
    }
    return earliest_s;
}

/* GlusterFS's key would be offered first, and runs GlusterFS's program. */
static json_t *without_identity(const char *text)
{
    json_auto_t *words = geo_words(text);
    json_t *kept = json_string("");

    for (size_t i = 0; kept && i < json_array_size(words); i++) {
        const char *word = json_string_value(json_array_get(words, i));
        i += strcmp(word, "-i") == 0;
        if (strncmp(word, "-i", 2) == 0)
            continue;
        json_auto_t *earlier = kept;
        kept = json_sprintf("%s%s%s", json_string_value(earlier),
                            json_string_length(earlier) ? " " : "", word);
    }
    return kept;
}

int geo_import_apply(struct change *change, json_t *session, json_t *values, json_t **note)
{
    const json_t *config = json_object_get(session, "config");
    json_auto_t *own = geo_config(session);

    for (void *at = json_object_iter(values); at; at = json_object_iter_next(values, at)) {
        const char *key = json_object_iter_key(at), *text = field_text(values, key);
        json_auto_t *value = strncmp(key, "ssh_", strlen("ssh_")) == 0 ? without_identity(text)
                                                                       : json_string(text);
        if (json_object_get(config, key) || !json_object_get(own, key))
            continue;
        int ret = value ? geo_config_set(session, key, json_string_value(value)) : -ENOMEM;
        if (ret < 0 && ret != -ENOENT)
            return refuse(change, "Cannot import %s from gsyncd.conf: invalid value", key);
        if (ret > 0)
            geo_note_add(note, json_sprintf("Note: %s has no effect in Mortar", key));
    }
    return 0;
}
