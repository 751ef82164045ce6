/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Commands that take a brick's disk out of a volume. Self-heal does not carry snapshots over, so
 * the user is asked before their last copies leave, and told afterwards what needs repair. */
#include <errno.h>

#include "core/log.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/inventory.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "rpc/human.h"

enum {
    STOP_LIMIT_S = 30
};

/* --- before ----------------------------------------------------------------------------------- */

static bool is_reset(const json_t *request)
{
    return field_is(request, "command", "volume-reset-brick");
}

static bool drops_bricks(const json_t *request)
{
    if (is_reset(request))
        return field_is(request, "verb", "start");
    return !field_is(request, "command", "volume-remove-brick") ||
           field_is(request, "verb", "commit") || field_is(request, "verb", "force");
}

static void leaver_mark(struct glusterd *glusterd, const struct volume *volume, const char *name,
                        bool *is_leaving)
{
    const int index = name ? brick_name_find(glusterd, volume, name) : -ENOENT;

    if (index >= 0)
        is_leaving[index] = true;
}

/* A disk that has left before, or is out for a reset, may be erased at any time. */
static bool is_endangered(struct inventory *inventory, const bool *is_leaving)
{
    const bool is_dispersed = inventory->record->type == VOLUME_DISPERSE;

    for (size_t first = 0; first < inventory->width; first += inventory->set) {
        const int before = inventory_set_spare(inventory, first, COPIES_POSSIBLE);
        bool loses_copy = false;
        for (size_t i = first; i < first + inventory->set; i++) {
            struct copy *copy = &inventory->copies[i];
            const bool leaves = !copy->is_stranded &&
                                is_leaving[copy->home - inventory->volume->bricks];
            loses_copy |= leaves && (STATE_BIT(copy->state) & COPIES_POSSIBLE) &&
                          !snapshot_is_arbiter(inventory->record, i);
            if (leaves || copy->is_stranded || copy->home->is_out)
                copy->state = COPY_MISSING;
        }
        if (loses_copy && (inventory_set_spare(inventory, first, COPIES_CERTAIN) < 0 ||
                           (is_dispersed && before == 0)))
            return true;
    }
    return false;
}

/* NULL: no snapshot needs the bricks. */
static json_t *question_make(struct glusterd *glusterd, const struct config *config,
                             const struct volume *volume, const json_t *request)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);
    json_auto_t *found = copies_survey(glusterd, volume, NULL);
    json_auto_t *names = json_array();
    bool is_leaving[BRICKS_MAX] = { false };

    leaver_mark(glusterd, volume, command_text(request, "brick", NULL), is_leaving);
    for_each_in(name, request, "bricks")
        leaver_mark(glusterd, volume, json_string_value(name), is_leaving);
    for_each_snapshot(record, records) {
        AUTO(inventory) inventory = inventory_take(config, volume, record, found);
        if (!inventory || is_endangered(inventory, is_leaving))
            json_array_append_new(names, json_string(record->name));
    }
    if (json_array_size(names) == 0)
        return NULL;
    json_auto_t *list = snapshot_names_join(names, SNAPSHOTS_MAX);
    json_auto_t *advice = volume->type == VOLUME_DISTRIBUTE
                              ? json_string("")
                              : json_sprintf(
                                    " 'gluster snapshot repair volume %s' rebuilds the copies that "
                                    "other bricks lack.",
                                    volume->name);
    return json_pack("{s:i, s:i, s:o}", "ret", -1, "errno", ECANCELED, "question",
                     json_sprintf("Warning: if %s erased or discarded, these snapshots lose their "
                                  "last usable copy: %s.%s",
                                  field_count(request, "bricks") > 1
                                      ? "the disks of these bricks are"
                                      : "the disk of this brick is",
                                  json_string_value(list) ?: "", json_string_value(advice) ?: ""));
}

/* --- afterwards ------------------------------------------------------------------------------- */

/* Their processes would keep the disk from being unmounted. */
static void processes_await(struct glusterd *glusterd, const struct config *config,
                            const struct volume *volume)
{
    const uint64_t until_ns = env_now_ns() + STOP_LIMIT_S * NS_PER_S;
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);
    char error[BRICKS_ERROR_SIZE] = "";

    for_each_snapshot(record, records) {
        AUTO(volume) served = snapshot_volume(config, record);
        for (unsigned j = 0; served && j < served->brick_count; j++)
            if (served->status == VOLUME_STARTED && served->bricks[j].is_out &&
                servers_wait_brick(glusterd, served, j, until_ns, error) < 0)
                log_warn("snapshot", 0, "%s", error);
    }
}

struct review {
    struct change change;
    long long degraded;
};

static int review_prepare(struct change *change)
{
    struct review *review = container_of(change, struct review, change);
    AUTO(volume) volume = served_volume(change->next, field(change->request, "volume"));
    AUTO(snapshot) records = volume ? snapshots_of(volume, SNAPSHOT_READY) : NULL;
    json_auto_t *found = volume ? copies_survey(change->glusterd, volume, NULL) : NULL;
    int ret = 0;

    review->degraded = 0;
    for (struct snapshot *record = records; record && ret == 0; record = record->next) {
        AUTO(inventory) inventory = inventory_take(change->next, volume, record, found);
        bool is_degraded = false;
        if (!inventory)
            return -ENOMEM;
        for (size_t j = 0; j < inventory->width; j++)
            is_degraded |= inventory->copies[j].state == COPY_MISSING ||
                           inventory->copies[j].is_stranded;
        review->degraded += is_degraded && inventory->set > 1;
        inventory_note_losses(inventory);
        quorum_reinstate(change->glusterd, inventory);
        ret = snapshot_put(change->next, inventory->record);
    }
    return ret;
}

static void losses_review(struct glusterd *glusterd, const json_t *request, json_t *reply)
{
    struct review review = { .change = change_of(glusterd, request, NULL) };
    const char *notes = field(reply, "notes");

    review.change.name = ""; /* snapshot_put replaces the volume */
    const int ret = change_run(&review.change, review_prepare);
    if (ret < 0)
        log_warn("snapshot", ret, "cannot record which copies are lost");
    if (review.degraded > 0)
        field_put(
            reply, "notes",
            json_sprintf("%s%sSelf-heal does not rebuild snapshots, and %s a copy on the "
                         "volume's disks. When it has finished, run 'gluster snapshot repair"
                         " volume %s'.",
                         notes, *notes ? "\n" : "",
                         human_count(review.degraded, "snapshot lacks", "snapshots lack").text,
                         field(request, "volume")));
    change_fini(&review.change);
}

json_t *snapshots_guard_departure(command_fn *command, const json_t *request,
                                  struct glusterd *glusterd)
{
    AUTO(config) before = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(before, field(request, "volume"));

    if (!volume || snapshot_count(volume) == 0 || !(drops_bricks(request) || is_reset(request)))
        return command(request, glusterd);
    json_t *reply = command_truth(request, "can-ask") && drops_bricks(request)
                        ? question_make(glusterd, before, volume, request)
                        : NULL;
    reply = reply ?: command(request, glusterd);
    AUTO(config) after = pool_get(glusterd->pool);
    volume = config_volume(after, field(request, "volume"));
    if (!step_succeeded(reply) || !volume)
        return reply;
    if (is_reset(request) && drops_bricks(request))
        processes_await(glusterd, after, volume);
    else
        losses_review(glusterd, request, reply);
    return reply;
}
