/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/names.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    HOST_BYTES_MAX = 253,
    LABEL_BYTES_MAX = 63,
    WORD_SHOWN_MAX = 4096
};

/* Words of volfiles and of commands, which would make a line ambiguous. */
static const char *const reserved[] = {
    "volume",
    "type",
    "help",
    "subvolumes",
    "option",
    "end-volume",
    "all",
    "volume_not_in_ring",
    "description",
    "force",
    "snap-max-hard-limit",
    "snap-max-soft-limit",
    "auto-delete",
    "activate-on-create",
    NULL,
};

int volume_name_check(const char *name, char why[NAME_WHY_BYTES])
{
    why[0] = '\0';
    if (name[0] == '\0' || name[0] == '-' || strchr(name, '/'))
        return -EINVAL;
    for (unsigned i = 0; reserved[i]; i++) {
        if (strcmp(name, reserved[i]) != 0)
            continue;
        snprintf(why, NAME_WHY_BYTES, "\"%s\" cannot be the name of a volume.", name);
        return -EINVAL;
    }
    if (strlen(name) > VOLUME_NAME_BYTES_MAX) {
        snprintf(why, NAME_WHY_BYTES, "Volume name exceeds %d characters.", VOLUME_NAME_BYTES_MAX);
        return -EINVAL;
    }
    for (const char *at = name; *at; at++) {
        if (isalnum((unsigned char)*at) || *at == '-' || *at == '_')
            continue;
        snprintf(why, NAME_WHY_BYTES,
                 "Volume name should not contain \"%c\" character.\n"
                 "Volume names can onlycontain alphanumeric, '-' and '_' characters.",
                 *at);
        return -EINVAL;
    }
    return 0;
}

/* --- hosts and bricks ------------------------------------------------------------------------- */

bool host_is_loopback(const char *host, size_t bytes)
{
    static const char *const own[] = { "localhost", "127.0.0.1" };

    for (unsigned i = 0; i < ARRAY_SIZE(own); i++)
        if (strlen(own[i]) == bytes && strncmp(host, own[i], bytes) == 0)
            return true;
    return bytes >= 2 && strncmp(host, "0.", 2) == 0;
}

static bool label_is_standard(const char *label, size_t bytes)
{
    if (bytes == 0 || bytes > LABEL_BYTES_MAX || label[0] == '-' || label[bytes - 1] == '-')
        return false;
    for (size_t i = 0; i < bytes; i++)
        if (!isalnum((unsigned char)label[i]) && label[i] != '-')
            return false;
    return true;
}

bool host_is_standard(const char *host, size_t bytes)
{
    char text[HOST_BYTES_MAX + 1];
    struct in6_addr address;

    if (bytes == 0 || bytes > HOST_BYTES_MAX)
        return false;
    snprintf(text, sizeof(text), "%.*s", (int)bytes, host);
    char *scope = strchr(text, '%');
    if (scope)
        *scope = '\0';
    if (inet_pton(AF_INET6, text, &address) == 1 || inet_pton(AF_INET, text, &address) == 1)
        return true;
    if (strspn(text, "0123456789.") == strlen(text)) /* an address that is none */
        return false;
    for (const char *label = host, *end = host + bytes; label <= end;) {
        const char *dot = memchr(label, '.', (size_t)(end - label));
        size_t length = (size_t)((dot ? dot : end) - label);
        if (!label_is_standard(label, length))
            return false;
        label += length + 1;
    }
    return true;
}

/* Where the path of HOST:/path begins. NULL: it is none. The last colon is the one: an IPv6 address
 * has more, and no brick may have one in its path. */
static const char *brick_path(const char *word)
{
    const char *colon = strrchr(word, ':');

    return colon && colon != word && colon[1] == '/' && strchr(word, '/') == colon + 1 ? colon + 1
                                                                                       : NULL;
}

/* In place: one slash where there were several, none at the end. */
static void path_clean(char *path)
{
    char *to = path;

    for (const char *from = path; *from; from++)
        if (*from != '/' || to == path || to[-1] != '/')
            *to++ = *from;
    if (to - path > 1 && to[-1] == '/')
        to--;
    *to = '\0';
}

int brick_parse(const char *word, bool is_new, char **ret_brick, char why[NAME_WHY_BYTES])
{
    const char *path = brick_path(word);

    why[0] = '\0';
    if (strchr(word, '\r')) {
        snprintf(why, NAME_WHY_BYTES,
                 "A carriage return follows '%.*s'. Was the list saved with CRLF line ends?",
                 (int)MIN(strcspn(word, "\r"), (size_t)WORD_SHOWN_MAX), word);
        return -EINVAL;
    }
    if (!path) {
        snprintf(why, NAME_WHY_BYTES,
                 "%crong brick type: %.*s, use <HOSTNAME>:<export-dir-abs-path>",
                 is_new ? 'W' : 'w', WORD_SHOWN_MAX, word);
        return -EINVAL;
    }
    if (is_new && host_is_loopback(word, (size_t)(path - 1 - word))) {
        snprintf(why, NAME_WHY_BYTES,
                 "Please provide a valid hostname/ip other than localhost, 127.0.0.1 or loopback "
                 "address (0.0.0.0 to 0.255.255.255).");
        return -EINVAL;
    }
    char *brick = strdup(word);
    if (!brick)
        return -ENOMEM;
    path_clean(brick + (path - word));
    *ret_brick = brick;
    return 0;
}

/* --- numbers and words ------------------------------------------------------------------------ */

int number_parse(const char *text, uint64_t *ret_number)
{
    uint64_t number = 0;

    if (!*text)
        return -EINVAL;
    for (const char *at = text; *at; at++) {
        if (!isdigit((unsigned char)*at))
            return -EINVAL;
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, (uint64_t)(*at - '0')))
            return -ERANGE;
    }
    *ret_number = number;
    return 0;
}

int word_choose(const char *word, const char *const *choices)
{
    int found = -ENOENT;
    unsigned matches = 0;

    for (int i = 0; choices[i]; i++) {
        if (strcmp(word, choices[i]) == 0)
            return i;
        if (!*word || strncmp(word, choices[i], strlen(word)) != 0)
            continue;
        found = i;
        matches++;
    }
    return matches == 1 ? found : -ENOENT;
}

#define BLANKS " \t\r\n"

/* A quote counts only at the start of a word, and if its partner ends one. */
static char *word_next(char **rest)
{
    char *word = *rest + strspn(*rest, BLANKS);
    char *end = *word == '"' || *word == '\'' ? strchr(word + 1, *word) : NULL;

    if (!*word)
        return NULL;
    if (end && end > word + 1 && (!end[1] || strchr(BLANKS, end[1])))
        word++;
    else
        end = word + strcspn(word, BLANKS);
    *rest = end + (*end != '\0');
    *end = '\0';
    return word;
}

int line_split(char *line, char ***ret_words)
{
    int count = 0;
    /* Every second character begins a word at most. */
    char **words = calloc(strlen(line) / 2 + 2, sizeof(*words));

    if (!words)
        return -ENOMEM;
    for (char *word; (word = word_next(&line));)
        words[count++] = word;
    *ret_words = words;
    return count;
}
