/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/topology.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"

#define EPOCH_LINE "mortar-topology" /* of the volume's info file */
#define SAME_BRICKS_LINE "mortar-same-bricks"
#define RESTORED_LINE "mortar-restored"
#define DEPARTED_LINE "mortar-departed"
#define BEQUESTS_LINE "mortar-bequests"
#define BEQUEATHED_LINE "mortar-bequeathed" /* the departure up to which that line holds */
#define PENDING "pending"
#define RENEWED_LINE "mortar-renewed"

enum {
    LINE_SIZE = 384,
    BEQUESTS_LENGTH_MAX = 4000,
};

static int64_t epoch_get(const struct volume *volume, const char *line)
{
    const char *text = option_set_get(&volume->others, line);
    int64_t epoch = 0;

    return text && option_parse_int(text, &epoch) == 0 && epoch > 0 && epoch < INT32_MAX ? epoch
                                                                                         : 0;
}

static int epoch_put(struct volume *volume, const char *line, int64_t epoch)
{
    char text[24];

    snprintf(text, sizeof(text), "%lld", (long long)epoch);
    return option_set_put(&volume->others, line, text);
}

int64_t volume_topology_epoch(const struct volume *volume)
{
    return epoch_get(volume, EPOCH_LINE);
}

int volume_topology_raise(struct volume *volume)
{
    option_set_drop(&volume->others, SAME_BRICKS_LINE);
    return epoch_put(volume, EPOCH_LINE, volume_topology_epoch(volume) + 1);
}

int volume_topology_raise_same_bricks(struct volume *volume)
{
    return volume_topology_raise(volume)
               ?: epoch_put(volume, SAME_BRICKS_LINE, volume_topology_epoch(volume));
}

int64_t volume_same_bricks_epoch(const struct volume *volume)
{
    return epoch_get(volume, SAME_BRICKS_LINE);
}

int64_t volume_restored_epoch(const struct volume *volume)
{
    return epoch_get(volume, RESTORED_LINE);
}

int volume_topology_restore(struct volume *volume)
{
    return volume_topology_raise(volume)
               ?: epoch_put(volume, RESTORED_LINE, volume_topology_epoch(volume));
}

int64_t volume_departed_s(const struct volume *volume)
{
    const char *text = option_set_get(&volume->others, DEPARTED_LINE);
    int64_t time_s = 0;

    return text && option_parse_int(text, &time_s) == 0 && time_s > 0 && time_s < INT64_MAX ? time_s
                                                                                            : 0;
}

/* An earlier release notes a departure without dropping the bequests. */
const char *volume_bequests(const struct volume *volume)
{
    const char *departed = option_set_get(&volume->others, DEPARTED_LINE);

    if (!departed || strcmp(departed, option_set_get(&volume->others, BEQUEATHED_LINE) ?: "") != 0)
        return "";
    return option_set_get(&volume->others, BEQUESTS_LINE) ?: "";
}

int volume_note_bequests(struct volume *volume, const char *bequests)
{
    const char *earlier = volume_bequests(volume);
    AUTO_FREE char *text = malloc(BEQUESTS_LENGTH_MAX + 1);

    if (!text || strlen(bequests) > BEQUESTS_LENGTH_MAX)
        return text ? 0 : -ENOMEM;
    snprintf(text, BEQUESTS_LENGTH_MAX + 1, "%s%s",
             strlen(earlier) + strlen(bequests) > BEQUESTS_LENGTH_MAX ? "" : earlier, bequests);
    return option_set_put(&volume->others, BEQUESTS_LINE, text)
               ?: option_set_put(&volume->others, BEQUEATHED_LINE, PENDING);
}

int volume_note_departure(struct volume *volume)
{
    const int64_t time_s = MAX(volume_departed_s(volume) + 1, (int64_t)env_wallclock().tv_sec);
    const bool is_bequeathed = strcmp(option_set_get(&volume->others, BEQUEATHED_LINE) ?: "",
                                      PENDING) == 0;

    return epoch_put(volume, DEPARTED_LINE, time_s)
               ?: is_bequeathed ? epoch_put(volume, BEQUEATHED_LINE, time_s)
                                : 0;
}

static const char *renewed_line(const struct volume *volume, unsigned index, char line[LINE_SIZE])
{
    snprintf(line, LINE_SIZE, RENEWED_LINE "-%s", volume->bricks[index].id ?: "");
    return line;
}

int64_t brick_renewed_epoch(const struct volume *volume, unsigned index)
{
    char line[LINE_SIZE];

    return epoch_get(volume, renewed_line(volume, index, line));
}

int brick_note_renewal(struct volume *volume, unsigned index)
{
    char line[LINE_SIZE];

    return epoch_put(volume, renewed_line(volume, index, line), volume_topology_epoch(volume));
}

bool volume_topology_equal(const struct volume *a, const struct volume *b)
{
    if (a->brick_count != b->brick_count || a->replica != b->replica || a->arbiter != b->arbiter)
        return false;
    for (unsigned i = 0; i < a->brick_count; i++)
        if (strcmp(a->bricks[i].host, b->bricks[i].host) != 0 ||
            strcmp(a->bricks[i].path, b->bricks[i].path) != 0)
            return false;
    return true;
}
