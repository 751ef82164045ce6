/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Features see a change also when its command does not name the volume, as in a restore. */
#include "mgmt/command/change.h"

#include <errno.h>

#include "../core/backends.h"
#include "mgmt/config/records/georep.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/config/records/snapshot.h"

/* A change that has edited nothing yet, in a pool with the volumes a, b and c. */
static struct change change_make(void (*set_up)(struct config *config, struct volume *b))
{
    static const char *const names[] = { "a", "b", "c" };
    struct change change = change_of(NULL, NULL, NULL);

    change.before = config_new();
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        check_equal(config_put_volume(change.before, volume_new(names[i])), 0);
    if (set_up)
        set_up(change.before, change.before->volumes[1]);
    change.next = config_copy(change.before);
    return change;
}

static int option_change(struct change *change, const char *key, const char *value)
{
    check_equal(volume_set_option(config_edit_volume(change->next, "b"), key, value), 0);
    return change_check_features(change);
}

static void only_changed_volumes_are_visited(void)
{
    CHANGE change = change_make(NULL);
    char seen[32] = "", *end = seen;

    config_drop_volume(change.next, "a");
    check_equal(config_edit_volume(change.next, "c") != NULL, true);
    check_equal(config_put_volume(change.next, volume_new("bb")), 0);
    for_each_changed_volume(pair, &change)
        end += sprintf(end, "%s>%s ", pair.before ? pair.before->name : "",
                       pair.after ? pair.after->name : "");
    check_equal(strcmp(seen, "a> >bb c>c "), 0);
}

static void secondary_make(struct config *config, struct volume *volume)
{
    (void)config;
    check_equal(volume_set_option(volume, READ_ONLY_OPTION, "on"), 0);
    check_equal(generation_renew(volume, GEO_GRANT_LINE), 0);
}

static void a_secondary_stays_read_only(void)
{
    CHANGE change = change_make(secondary_make);

    check_equal(option_change(&change, "user.note", "x"), 0);
    check_equal(option_change(&change, READ_ONLY_OPTION, "off"), -EINVAL);
}

static void snapshot_make(struct config *config, struct volume *volume)
{
    gfid_t id;

    gfid_generate(&id);
    struct brick *brick = volume_add_brick(volume, "host", "/disk/brick");
    brick->node = id;
    AUTO(snapshot) record = snapshot_new(volume, volume->name, "monday", &id);
    check_equal(snapshot_put(config, record), 0);
}

static void no_snapshot_loses_its_volume(void)
{
    CHANGE change = change_make(snapshot_make);

    config_drop_volume(change.next, "a");
    check_equal(change_check_features(&change), 0);
    config_drop_volume(change.next, "b");
    check_equal(change_check_features(&change), -EINVAL);
}

static void pool_secure(struct config *config, struct volume *volume)
{
    (void)volume;
    check_equal(option_set_put(&config->options, SECURE_STATE_LINE, pool_state_name(POOL_ENFORCED)),
                0);
}

static void conflict_make(struct config *config, struct volume *volume)
{
    pool_secure(config, volume);
    check_equal(volume_set_option(volume, "server.ssl", "on"), 0);
}

static void only_a_new_conflict_is_refused(void)
{
    CHANGE fresh = change_make(pool_secure);
    CHANGE old = change_make(conflict_make);

    check_equal(option_change(&fresh, "server.ssl", "on"), -EINVAL);
    check_equal(option_change(&old, "user.note", "x"), 0);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(only_changed_volumes_are_visited, SIM_ONLY),
        FIBER_CASE(a_secondary_stays_read_only, SIM_ONLY),
        FIBER_CASE(no_snapshot_loses_its_volume, SIM_ONLY),
        FIBER_CASE(only_a_new_conflict_is_refused, SIM_ONLY),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
