/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a refused caller is told, and the bounds of the table of refusals, on a simulated clock. */
#include "../core/backends.h"

#include "rpc/json_fields.h"
#include "rpc/refusals.h"

static struct refusal refusal_of(enum refusal_reason reason, const char *volume, unsigned host)
{
    struct refusal refusal = { .reason = reason };

    snprintf(refusal.volume, sizeof(refusal.volume), "%s", volume);
    snprintf(refusal.address, sizeof(refusal.address), "192.0.2.%u", host);
    return refusal;
}

static bool is_logged(struct refusals *refusals, unsigned host)
{
    const struct refusal refusal = refusal_of(REFUSAL_HOST, "data", host);

    return refusals_note(refusals, &refusal);
}

static size_t shown_count(struct refusals *refusals)
{
    json_auto_t *report = json_object();

    refusals_report(refusals, report);
    return field_count(report, "refusals");
}

static bool is_shown(struct refusals *refusals, unsigned host)
{
    json_auto_t *report = json_object();
    const struct refusal wanted = refusal_of(REFUSAL_HOST, "data", host);

    refusals_report(refusals, report);
    for_each_in(row, report, "refusals")
        if (field_is(row, "address", wanted.address))
            return true;
    return false;
}

static void the_seventeenth_caller_replaces_the_one_refused_longest_ago(void)
{
    struct refusals refusals;

    refusals_init(&refusals);
    for (unsigned host = 1; host <= 16; host++, env_sleep(NS_PER_S))
        check(is_logged(&refusals, host));
    check_equal(shown_count(&refusals), 16);
    check(!is_logged(&refusals, 1));
    check(is_logged(&refusals, 17));
    check_equal(shown_count(&refusals), 16);
    for (unsigned host = 1; host <= 17; host++)
        check_equal(is_shown(&refusals, host), host != 2);
}

static void all_callers_share_thirty_lines_a_minute(void)
{
    struct refusals refusals;

    refusals_init(&refusals);
    for (unsigned host = 1; host <= 30; host++)
        check(is_logged(&refusals, host));
    check(!is_logged(&refusals, 31));
    env_sleep(60 * NS_PER_S - NS_PER_MS);
    check(!is_logged(&refusals, 32));
    check(is_shown(&refusals, 32));
    env_sleep(NS_PER_MS);
    check(is_logged(&refusals, 32));
}

static void a_caller_that_retries_gets_one_line_a_minute(void)
{
    struct refusals refusals;

    refusals_init(&refusals);
    check(is_logged(&refusals, 1));
    env_sleep(60 * NS_PER_S - NS_PER_MS);
    for (unsigned i = 0; i < 100; i++)
        check(!is_logged(&refusals, 1));
    check(is_logged(&refusals, 2));
    env_sleep(NS_PER_MS);
    check(is_logged(&refusals, 1));
    check_equal(shown_count(&refusals), 2);
}

static void a_refusal_is_shown_for_ten_minutes_after_the_last_attempt(void)
{
    struct refusals refusals;

    refusals_init(&refusals);
    check_equal(shown_count(&refusals), 0);
    check(is_logged(&refusals, 1) && is_logged(&refusals, 2));
    env_sleep(600 * NS_PER_S - NS_PER_MS);
    check(is_shown(&refusals, 1) && is_logged(&refusals, 2));
    env_sleep(NS_PER_MS);
    check(!is_shown(&refusals, 1) && is_shown(&refusals, 2));
}

static void new_rules_clear_the_refusals_of_their_volume(void)
{
    const struct refusal other = refusal_of(REFUSAL_HOST, "other", 2);
    struct refusals refusals;

    refusals_init(&refusals);
    check(is_logged(&refusals, 1) && refusals_note(&refusals, &other));
    refusals_forget(&refusals, "data");
    check(!is_shown(&refusals, 1) && is_shown(&refusals, 2));
    check(is_logged(&refusals, 1));
    refusals_forget(&refusals, NULL);
    check_equal(shown_count(&refusals), 0);
}

static void each_reason_has_its_row_and_is_read_back(void)
{
    json_auto_t *report = json_object(), *unknown = json_pack("{s:s}", "reason", "moon");
    struct refusals refusals;
    struct refusal read;
    unsigned seen = 0;

    refusals_init(&refusals);
    for (enum refusal_reason reason = 0; reason < REFUSAL_REASONS; reason++) {
        struct refusal refusal = refusal_of(reason, "data", 1);
        strcpy(refusal.user, "qemu");
        check(refusals_note(&refusals, &refusal));
    }
    refusals_report(&refusals, report);
    for_each_in(row, report, "refusals") {
        check(refusal_of_json(row, &read));
        check(strcmp(read.volume, "data") == 0 && strcmp(read.address, "192.0.2.1") == 0);
        check(strcmp(read.user, "qemu") == 0);
        seen |= 1u << read.reason;
    }
    check_equal(seen, (1u << REFUSAL_REASONS) - 1);
    check(!refusal_of_json(unknown, &read));
}

static bool explanation_ends_with(const struct refusal *refusal, const char *end)
{
    char text[REFUSAL_TEXT_SIZE];

    refusal_explain(refusal, text, sizeof(text));
    return strlen(text) > strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static void an_explanation_ends_with_the_whole_command(void)
{
    struct refusal refusal = refusal_of(REFUSAL_HOST, "data", 1);

    check(explanation_ends_with(&refusal, ": gluster volume allow data 192.0.2.1"));
    refusal.reason = REFUSAL_USER;
    check(explanation_ends_with(&refusal, ": gluster volume allow data 192.0.2.1 any-user"));
    memset(refusal.volume, 'v', sizeof(refusal.volume) - 1);
    memset(refusal.address, 'a', sizeof(refusal.address) - 1);
    check(explanation_ends_with(&refusal, "aaa any-user"));
    refusal.reason = REFUSAL_SERVER_USER;
    strcpy(refusal.user, "qemu");
    check(explanation_ends_with(&refusal, ": groupadd -rf gluster && usermod -aG gluster qemu"));
}

static const struct fiber_case cases[] = {
    FIBER_CASE(the_seventeenth_caller_replaces_the_one_refused_longest_ago, SIM_ONLY),
    FIBER_CASE(all_callers_share_thirty_lines_a_minute, SIM_ONLY),
    FIBER_CASE(a_caller_that_retries_gets_one_line_a_minute, SIM_ONLY),
    FIBER_CASE(a_refusal_is_shown_for_ten_minutes_after_the_last_attempt, SIM_ONLY),
    FIBER_CASE(new_rules_clear_the_refusals_of_their_volume, SIM_ONLY),
    FIBER_CASE(each_reason_has_its_row_and_is_read_back, SIM_ONLY),
    FIBER_CASE(an_explanation_ends_with_the_whole_command, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
