/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who may use a volume, by address and port. The name service is a double. */
#include "../core/backends.h"

#include <errno.h>

#include "core/env_names.h"
#include "rpc/admission.h"

#define SERVER "192.0.2.1"
#define LISTED "192.0.2.2"
#define STRANGER "198.51.100.7"

enum {
    ROOT = 1023,
    USER = 1024
};

typeof(env_resolve_listed) __wrap_env_resolve_listed;

int __wrap_env_resolve_listed(const char *host, struct env_address *ret_addresses, int max)
{
    if (strcmp(host, "unanswered") == 0)
        return -EAGAIN;
    if (strcmp(host, "listed") == 0)
        host = LISTED;
    return address_is_host_name(host) ? -ENOENT
                                      : env_resolve(host, 0, AF_UNSPEC, ret_addresses, max);
}

struct row {
    const struct admission_rules *rules;
    const char *address;
    uint16_t port;
    enum admission expected;
    struct admission_caller caller;
};

static void rows_check(const struct row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct admission_caller caller = rows[i].caller;
        struct env_address peer;

        check_equal(env_resolve(rows[i].address, rows[i].port, AF_UNSPEC, &peer, 1), 1);
        caller.peer = &peer;
        const enum admission found = admission_decide(rows[i].rules, &caller);
        if (found != rows[i].expected)
            fprintf(stderr, "row %zu: %s, port %u\n", i, rows[i].address, rows[i].port);
        check_equal(found, rows[i].expected);
    }
}

#define RULES(...) (&(const struct admission_rules){ .servers = SERVER, __VA_ARGS__ })
#define ROW(rules, address, port, expected, ...)                                                   \
    {                                                                                              \
        rules, address, port, expected,                                                            \
        {                                                                                          \
            __VA_ARGS__                                                                            \
        }                                                                                          \
    }

static void only_root_of_servers_and_listed_hosts_is_admitted(void)
{
    const struct admission_rules *closed = RULES(.allow = LISTED, .any_user = "none");
    const struct row rows[] = {
        ROW(closed, SERVER, ROOT, ADMITTED),
        ROW(closed, LISTED, ROOT, ADMITTED),
        ROW(closed, "::ffff:" LISTED, ROOT, ADMITTED),
        ROW(closed, STRANGER, ROOT, REFUSED_HOST),
        ROW(closed, SERVER, USER, REFUSED_USER),
        ROW(closed, LISTED, USER, REFUSED_USER),
        ROW(closed, STRANGER, USER, REFUSED_USER),
        ROW(RULES(.allow = "192.0.2.2/31"), "192.0.2.3", ROOT, ADMITTED),
        ROW(RULES(.allow = "192.0.2.2/31"), "192.0.2.4", ROOT, REFUSED_HOST),
        ROW(RULES(.allow = "2001:db8::/32"), "2001:db8::1", ROOT, ADMITTED),
        ROW(RULES(.allow = "2001:db8::/32"), "2001:db8::1", USER, REFUSED_USER),
        ROW(RULES(.allow = "*"), STRANGER, ROOT, ADMITTED),
        ROW(RULES(.allow = "*"), STRANGER, USER, REFUSED_USER),
        ROW(&(struct admission_rules){ 0 }, SERVER, ROOT, REFUSED_HOST),
    };

    rows_check(rows, ARRAY_SIZE(rows));
}

static void a_user_needs_its_host_in_both_lists(void)
{
    const struct admission_rules *insecure = RULES(.allow = LISTED, .admits_any_user = true);
    const struct row rows[] = {
        ROW(RULES(.allow = LISTED, .any_user = LISTED), LISTED, USER, ADMITTED),
        ROW(RULES(.allow = "*", .any_user = LISTED), STRANGER, USER, REFUSED_USER),
        ROW(RULES(.allow = LISTED, .any_user = "*"), STRANGER, USER, REFUSED_HOST),
        ROW(RULES(.allow = LISTED, .any_user = "*"), SERVER, USER, REFUSED_HOST),
        ROW(insecure, LISTED, USER, ADMITTED),
        ROW(insecure, SERVER, USER, REFUSED_HOST),
        ROW(insecure, STRANGER, USER, REFUSED_HOST),
    };

    rows_check(rows, ARRAY_SIZE(rows));
}

static void a_credential_replaces_only_what_it_proves(void)
{
    const struct admission_rules *closed = RULES(.allow = LISTED);
    const struct row rows[] = {
        ROW(closed, STRANGER, ROOT, ADMITTED, .is_host_known = true),
        ROW(closed, STRANGER, USER, REFUSED_USER, .is_host_known = true),
        ROW(closed, LISTED, USER, ADMITTED, .is_user_known = true),
        ROW(closed, SERVER, USER, ADMITTED, .is_user_known = true),
        ROW(closed, STRANGER, USER, REFUSED_HOST, .is_user_known = true),
        ROW(closed, STRANGER, USER, ADMITTED, .is_host_known = true, .is_user_known = true),
    };

    rows_check(rows, ARRAY_SIZE(rows));
}

static void a_rejection_overrides_everything(void)
{
    const struct admission_rules *rules = RULES(.allow = "*", .reject = "192.0.2.*");
    const struct row rows[] = {
        ROW(rules, LISTED, ROOT, ADMISSION_REJECTED),
        ROW(rules, LISTED, USER, ADMISSION_REJECTED),
        ROW(rules, SERVER, ROOT, ADMISSION_REJECTED),
        ROW(rules, LISTED, ROOT, ADMISSION_REJECTED, .is_host_known = true, .is_user_known = true),
        ROW(rules, STRANGER, ROOT, ADMITTED),
    };

    rows_check(rows, ARRAY_SIZE(rows));
}

static void a_host_of_a_directory_mounts_only_that(void)
{
    const struct admission_rules *rules = RULES(.allow = "/a(203.0.113.1|" LISTED ")");
    const struct row rows[] = {
        ROW(rules, LISTED, ROOT, ADMITTED, .subdir = "/a"),
        ROW(rules, LISTED, ROOT, ADMITTED, .subdir = NULL),
        ROW(rules, LISTED, ROOT, REFUSED_HOST, .subdir = "/"),
        ROW(rules, LISTED, ROOT, REFUSED_HOST, .subdir = "/ab"),
        ROW(rules, STRANGER, ROOT, REFUSED_HOST, .subdir = "/a"),
        ROW(rules, SERVER, ROOT, ADMITTED, .subdir = "/"),
    };

    rows_check(rows, ARRAY_SIZE(rows));
}

static void an_unanswered_name_delays_only_what_depends_on_it(void)
{
    const struct admission_rules *allows = RULES(.allow = "unanswered,listed");
    const struct admission_rules *rejects = RULES(.allow = LISTED, .reject = "unanswered");
    const struct admission_rules *users = RULES(.allow = LISTED, .any_user = "unanswered");
    const struct row rows[] = {
        ROW(allows, LISTED, ROOT, ADMITTED),
        ROW(allows, SERVER, ROOT, ADMITTED),
        ROW(allows, STRANGER, ROOT, ADMISSION_UNRESOLVED),
        ROW(allows, STRANGER, USER, REFUSED_USER),
        ROW(rejects, LISTED, ROOT, ADMISSION_UNRESOLVED),
        ROW(rejects, STRANGER, ROOT, REFUSED_HOST),
        ROW(users, LISTED, ROOT, ADMITTED),
        ROW(users, LISTED, USER, ADMISSION_UNRESOLVED),
        ROW(users, STRANGER, USER, REFUSED_HOST),
        ROW(&(struct admission_rules){ .servers = "unanswered" }, SERVER, ROOT,
            ADMISSION_UNRESOLVED),
        ROW(RULES(.allow = "unknown"), STRANGER, ROOT, REFUSED_HOST),
    };

    rows_check(rows, ARRAY_SIZE(rows));
}

static const struct fiber_case cases[] = {
    FIBER_CASE(only_root_of_servers_and_listed_hosts_is_admitted, SIM_ONLY),
    FIBER_CASE(a_user_needs_its_host_in_both_lists, SIM_ONLY),
    FIBER_CASE(a_credential_replaces_only_what_it_proves, SIM_ONLY),
    FIBER_CASE(a_rejection_overrides_everything, SIM_ONLY),
    FIBER_CASE(a_host_of_a_directory_mounts_only_that, SIM_ONLY),
    FIBER_CASE(an_unanswered_name_delays_only_what_depends_on_it, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
