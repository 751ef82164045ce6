/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/brick_identity.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/env.h"
#include "fop/keys.h"
#include "xlators/protocol/server/session.h"

#define NAME_BEGIN "-PC_NAME:"
#define NAME_END "-RECON_NO:"
#define REPORTED_NS (8 * NS_PER_S) /* Mortar's clients retry every second, GlusterFS's every 3 s */

enum {
    NAME_SIZE = 256
};

/* Every client's process-uuid has the name of its translator. Empty if this one lacks it. */
static void translator_name(const struct dict *request, char ret_name[NAME_SIZE])
{
    const char *begin = strstr(dict_get_str(request, "process-uuid") ?: "", NAME_BEGIN);
    const char *name = begin ? begin + strlen(NAME_BEGIN) : "";
    const char *end = strstr(name, NAME_END);

    snprintf(ret_name, NAME_SIZE, "%.*s", end ? (int)(end - name) : 0, name);
}

static bool ends_with(const char *text, size_t length, const char *end)
{
    return length > strlen(end) && memcmp(text + length - strlen(end), end, strlen(end)) == 0;
}

/* The length of a brick's or thin arbiter's ID without its number, or 0 for another name. */
static size_t stem_length(const char *name)
{
    const char *dash = strrchr(name, '-');

    if (!dash || !dash[1] || dash[1 + strspn(dash + 1, "0123456789")])
        return 0;
    const size_t length = (size_t)(dash - name) + 1;
    return ends_with(name, length, "-client-") || ends_with(name, length, "-ta-") ? length : 0;
}

/* A replaced or moved brick hands its ID to its successor, and may run on without knowing that. */
static bool has_newer_bricks(const struct server *server, const struct dict *request)
{
    const char *text = dict_get_str(request, TOPOLOGY_OPTION);
    int64_t epoch;

    return text && option_parse_int(text, &epoch) == 0 && epoch > server->epochs.configured;
}

static bool names_host(const struct dict *request, const char *host)
{
    return strcasecmp(dict_get_str(request, "remote-host") ?: "", host) == 0;
}

/* A mount that has outlived its volume is at the right address. Its volume ID gets it refused. */
static bool means_earlier_volume(const struct xlator *export_, const struct dict *request,
                                 const char *host)
{
    const char *ours = option_set_get(&export_->options, "volume-id");
    const char *theirs = dict_get_str(request, "volume-id");

    return ours && theirs && strcasecmp(ours, theirs) != 0 && names_host(request, host);
}

static bool means_another(const struct server *server, const struct dict *request, const char *name,
                          const char *id, const char *host)
{
    const bool names_this_host = names_host(request, host);
    const size_t stem = stem_length(name);

    if (!id) /* a thin arbiter, which serves any number of sets */
        return !names_this_host;
    if (stem == 0) /* a hand-written volfile */
        return false;
    if (strcmp(name, id) == 0)
        return !names_this_host && has_newer_bricks(server, request);
    /* Servers can exchange names too, so those excuse only an ID that is not of this volume. */
    return !names_this_host || strncmp(name, id, stem) == 0;
}

/* The text is the client's, and ends up in logs and on terminals. */
static void printable_copy(char to[IDENTITY_WORD_SIZE], const char *text)
{
    size_t length = 0;

    for (; *text && length + 1 < IDENTITY_WORD_SIZE; text++)
        to[length++] = *text > ' ' && *text < 127 ? *text : '?';
    to[length] = '\0';
}

int brick_identity_check(struct xlator *xl, const struct xlator *export_,
                         const struct dict *request, const char *address,
                         char ret_why[IDENTITY_WHY_SIZE])
{
    struct server *server = xl->state;
    struct mistaken_client *mistaken = &server->mistaken;
    char name[NAME_SIZE], shown_name[IDENTITY_WORD_SIZE];

    translator_name(request, name);
    HOLD(&xl->graph->shown);
    const char *id = option_set_get(&xl->options, "brick-id");
    const char *host = option_set_get(&xl->options, "brick-host");
    if (!host || means_earlier_volume(export_, request, host) ||
        !means_another(server, request, name, id, host))
        return 0;
    mistaken->refused_ns = env_now_ns();
    printable_copy(mistaken->address, address);
    printable_copy(mistaken->wanted_host, dict_get_str(request, "remote-host") ?: "?");
    printable_copy(shown_name, name);
    snprintf(ret_why, IDENTITY_WHY_SIZE,
             "it wants brick %s of %s, but has reached brick %.90s of %.90s at that address",
             shown_name, mistaken->wanted_host, id ?: xl->children[0]->name, host);
    return -ENXIO;
}

void brick_identity_report(struct xlator *xl, json_t *answer)
{
    const struct mistaken_client *mistaken = &((struct server *)xl->state)->mistaken;

    HOLD(&xl->graph->shown);
    if (mistaken->refused_ns && env_now_ns() < mistaken->refused_ns + REPORTED_NS)
        json_object_set_new(answer, "mistaken-client",
                            json_pack("{s:s, s:s}", "address", mistaken->address, "wanted",
                                      mistaken->wanted_host));
}
