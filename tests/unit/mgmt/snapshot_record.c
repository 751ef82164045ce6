/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshot records keep their stored format. The argument is the directory of samples, which
 * glusterd of releases 0.3 and 0.4 wrote; only the bricks' paths were shortened. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/features/snapshots/repair/repair.h"

static const char *samples;

static char *sample_text(const char *name)
{
    char path[4096], *text = NULL;
    size_t size = 0;

    snprintf(path, sizeof(path), "%s/%s", samples, name);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    assert_true(getline(&text, &size, file) > 0);
    fclose(file);
    text[strcspn(text, "\n")] = '\0';
    return text;
}

static struct snapshot *sample(const char *name)
{
    AUTO_FREE char *text = sample_text(name);
    struct snapshot *record = snapshot_parse(text);

    assert_non_null(record);
    return record;
}

/* The sample with the first `old` replaced. NULL: it is refused. */
static struct snapshot *sample_with(const char *name, const char *old, const char *new)
{
    AUTO_FREE char *text = sample_text(name);
    AUTO_FREE char *changed = NULL;
    const char *at = strstr(text, old);

    assert_non_null(at);
    assert_true(asprintf(&changed, "%.*s%s%s", (int)(at - text), text, new, at + strlen(old)) > 0);
    return snapshot_parse(changed);
}

static bool is_written_with(const struct snapshot *record, const char *part)
{
    AUTO_FREE char *text = snapshot_format(record);

    assert_non_null(text);
    return strstr(text, part);
}

static void earlier_records_are_written_back_unchanged(void **state)
{
    static const char *const names[] = { "0.3-active",    "0.3-brick-down", "0.3-cloning",
                                         "0.3-restoring", "0.3-scheduled",  "0.4-discards",
                                         "0.4-filling",   "0.4-unshared" };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        AUTO_FREE char *text = sample_text(names[i]);
        AUTO(snapshot) record = sample(names[i]);
        AUTO(snapshot) copy = snapshot_copy(record);
        AUTO_FREE char *written = snapshot_format(copy);
        assert_string_equal(written, text);

        /* Without the original to fall back on, the struct alone must have every field. */
        json_auto_t *original = json_loads(text, 0, NULL);
        if (!record->part_of) /* which leaves out the numbers that it does not need */
            record->stored = NULL;
        for_each_entry(entry, record) {
            entry->stored = NULL;
            if (entry->former)
                entry->former->stored = NULL;
        }
        json_auto_t *rebuilt = snapshot_to_json(record);
        assert_true(json_equal(rebuilt, original));
    }
}

static void records_of_release_0_3_are_understood(void **state)
{
    AUTO(snapshot) active = sample("0.3-active");
    AUTO(snapshot) partial = sample("0.3-brick-down");
    AUTO(snapshot) cloning = sample("0.3-cloning");
    AUTO(snapshot) restoring = sample("0.3-restoring");
    static const enum copy_work work[] = { WORK_RESTORE, WORK_RESTORE, WORK_DONE,
                                           WORK_RESTORE, WORK_RESTORE, WORK_REMOVE };

    (void)state;
    assert_true(active->state == SNAPSHOT_READY && active->active == ANSWER_YES);
    assert_true(active->type == VOLUME_REPLICATE && active->set == 3 && active->width == 6);
    assert_true(active->time == 1798298605 && active->pause_us == 9832);
    assert_string_equal(active->shard, "on");
    assert_string_equal(active->entries[4].path, "/s2/disk/v04");
    assert_int_equal(active->entries[4].whole, ANSWER_NONE);
    assert_true(partial->active == ANSWER_NONE && partial->slots == NUMBER_ABSENT);
    assert_true(entry_has_copy(&partial->entries[1]) && !entry_has_copy(&partial->entries[2]));
    assert_string_equal(partial->entries[2].absence, "it is not running");
    assert_true(cloning->state == SNAPSHOT_CREATING && cloning->entries[2].dropped == ANSWER_NO);
    assert_true(snapshot_id_is_valid(cloning->source) && *cloning->owner);
    assert_true(restoring->state == SNAPSHOT_DELETING && restoring->stamp >= 1LL << 44);
    assert_int_equal(restoring->width, ARRAY_SIZE(work));
    for_each_entry(entry, restoring)
        assert_int_equal(entry->work, work[entry_index]);
}

static void repairs_of_release_0_4_are_understood(void **state)
{
    AUTO(snapshot) filling = sample("0.4-filling");
    AUTO(snapshot) unshared = sample("0.4-unshared");
    AUTO(snapshot) discards = sample("0.4-discards");
    const struct snapshot_entry *entry = &filling->entries[0];

    (void)state;
    assert_true(filling->repair.is_queued && filling->repair.is_running);
    assert_true(!filling->repair.is_forced && filling->slots == 4 && filling->arbiter == 1);
    assert_true(entry->stage == STAGE_FILLING && entry->is_lost && entry->bytes == 9464832);
    assert_true(entry->former->whole == ANSWER_YES && entry->former->stage == STAGE_COMPLETE);
    assert_true(unshared->entries[0].stage == STAGE_UNSHARED && !unshared->entries[0].former);
    assert_string_equal(discards->part_of, filling->id);
    assert_string_equal(discards->entries[0].copy, entry->former->copy);
    assert_int_equal(discards->entries[0].work, WORK_REMOVE);
}

static void a_new_record_has_the_keys_of_earlier_releases(void **state)
{
    AUTO(volume) volume = volume_new("v");
    AUTO_FREE char *expected = NULL;

    (void)state;
    assert_non_null(volume_add_brick(volume, "s1", "/disk/b"));
    AUTO(snapshot) record = snapshot_new(volume, "v", "monday", &gfid_root);
    assert_true(asprintf(&expected,
                         "{\"id\":\"%s\",\"uuid\":\"%s\",\"name\":\"monday\",\"volume\":\"v\","
                         "\"state\":\"creating\",\"time\":%lld,\"type\":0,\"set\":1,\"arbiter\":0,"
                         "\"redundancy\":0,\"bricks\":[{\"host\":\"s1\",\"path\":\"/disk/b\","
                         "\"node\":\"00000000-0000-0000-0000-000000000000\",\"id\":\"v-client-0\","
                         "\"fsid\":0,\"copy\":\"/disk/.mortar-snapshots/%s-1/brick\"}]}",
                         record->id, record->uuid, (long long)record->time, record->id) > 0);
    AUTO_FREE char *written = snapshot_format(record);
    assert_string_equal(record->id, "00000000000000000000000000000001");
    assert_string_equal(written, expected);
}

static void unknown_keys_survive_an_edit(void **state)
{
    static const char *const places[] = { "\"name\"", "\"host\"", "\"running\"", "\"whole\"" };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) { /* record, entry, repair, former entry */
        char with[64];
        snprintf(with, sizeof(with), "\"later\":[1,{\"a\":null}],%s", places[i]);
        AUTO(snapshot) record = sample_with("0.4-filling", places[i], with);
        record->active = ANSWER_NO;
        record->repair.is_forced = true;
        record->entries[0].is_lost = false;
        record->entries[0].former->host = "renamed";
        assert_true(is_written_with(record, "\"later\":[1,{\"a\":null}]"));
        assert_true(is_written_with(record, "\"active\":false"));
        assert_true(is_written_with(record, "\"running\":true,\"force\":true}"));
        assert_true(is_written_with(record, "\"former\":{\"host\":\"renamed\""));
        assert_false(is_written_with(record, "\"lost\""));
    }
}

static void unknown_keys_move_with_their_entry(void **state)
{
    AUTO(snapshot) record = sample_with("0.4-filling", "\"whole\"", "\"later\":1,\"whole\"");
    AUTO(snapshot) discards = discards_new();

    (void)state;
    assert_int_equal(plan_abandon(record, discards), 0);
    assert_true(is_written_with(record, "-1/brick\",\"method\":\"reflink\",\"later\":1,"));
    assert_false(is_written_with(record, "\"former\"") || is_written_with(record, "\"repair\""));
    snapshot_free(TAKE(record));
    assert_int_equal(discards->width, 1);
    assert_non_null(strstr(discards->entries[0].copy, "-4/brick"));
    assert_null(discards->entries[0].former);
}

static void an_unknown_state_is_kept_and_is_not_deleting(void **state)
{
    AUTO(snapshot) record = sample_with("0.3-active", "\"ready\"", "\"archived\"");

    (void)state;
    assert_false(snapshot_is(record, SNAPSHOT_DELETING) || snapshot_is(record, SNAPSHOT_READY) ||
                 snapshot_is(record, SNAPSHOT_CREATING));
    record->entries[0].host = "renamed";
    assert_true(is_written_with(record, "\"state\":\"archived\""));
}

static void invalid_records_are_refused(void **state)
{
    static const char *const changes[][2] = {
        { "\"id\":\"a", "\"id\":\"X" },
        { "\"name\":\"s\"", "\"name\":\"../s\"" },
        { "\"type\":2,", "" },
        { "\"type\":2", "\"type\":3" },
        { "\"set\":3", "\"set\":0" },
        { "\"set\":3", "\"set\":2" },
        { "\"bricks\"", "\"brick\"" },
        { "\"host\":\"s1\"", "\"host\":1" },
        { "\"node\":\"7", "\"node\":\"" },
        { "\"copy\":\"/", "\"copy\":\"" },
        { "\"former\"", "\"formerly\"" },
        { "\"slots\":4}", "\"slots\":4" },
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(changes); i++)
        assert_null(sample_with("0.4-filling", changes[i][0], changes[i][1]));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(earlier_records_are_written_back_unchanged),
        cmocka_unit_test(records_of_release_0_3_are_understood),
        cmocka_unit_test(repairs_of_release_0_4_are_understood),
        cmocka_unit_test(a_new_record_has_the_keys_of_earlier_releases),
        cmocka_unit_test(unknown_keys_survive_an_edit),
        cmocka_unit_test(unknown_keys_move_with_their_entry),
        cmocka_unit_test(an_unknown_state_is_kept_and_is_not_deleting),
        cmocka_unit_test(invalid_records_are_refused),
    };

    assert(argc == 2);
    samples = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
