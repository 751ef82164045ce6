/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/auth.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "rpc/admission.h"

enum { KEY_BYTES_MAX = 4200 };

/* --- the two modules ------------------------------------------------------------------------- */
static const char *rule(const struct option_set *rules, const char *module, const char *name,
                        const char *what)
{
    char key[KEY_BYTES_MAX];
    int length = snprintf(key, sizeof(key), "auth.%s.%s.%s", module, name, what);
    return (size_t)length < sizeof(key) ? option_set_get(rules, key) : NULL;
}

static enum admission address_admission(const struct option_set *rules,
                                        const struct auth_request *request,
                                        struct admission_caller caller)
{
    const struct admission_rules lists = {
        .allow = rule(rules, "addr", request->brick, "allow")
                     ?: rule(rules, "ip", request->brick, "allow"),
        .reject = rule(rules, "addr", request->brick, "reject"),
        .servers = option_set_get(rules, ADMISSION_SERVERS_OPTION),
        .any_user = option_set_get(rules, ADMISSION_ANY_USER_OPTION),
        .admits_any_user = request->allow_insecure,
    };

    caller.peer = request->peer;
    caller.subdir = request->subdir;
    return admission_decide(&lists, &caller);
}

static bool list_has_word(const char *list, const char *word)
{
    size_t length = strlen(word);
    for (const char *at = list; at && *at;) {
        size_t item = strcspn(at, ",");
        if (item == length && memcmp(at, word, length) == 0)
            return true;
        at += item;
        at += *at == ',';
    }
    return false;
}

/* A module is asked where any option names it. */
static bool is_asked(const struct option_set *rules, const char *prefix)
{
    for (unsigned i = 0; i < rules->count; i++)
        if (strncmp(rules->pairs[i].key, prefix, strlen(prefix)) == 0)
            return true;
    return false;
}

static enum auth_answer login_answer(const struct option_set *rules,
                                     const struct auth_request *request)
{
    if (!is_asked(rules, "auth.login."))
        return AUTH_DONT_CARE;
    if (!request->user || !request->password)
        return request->strict_accept ? AUTH_REJECT : AUTH_DONT_CARE;
    const char *users = rule(rules, "login", request->brick, "allow");
    if (!users || !list_has_word(users, request->user))
        return AUTH_DONT_CARE;
    const char *password = rule(rules, "login", request->user, "password");
    return password && strcmp(password, request->password) == 0 ? AUTH_ACCEPT : AUTH_REJECT;
}

/* auth.ssl-allow: names and patterns by comma. */
static enum auth_answer name_answer(const struct option_set *rules,
                                    const struct auth_request *request)
{
    const char *names = rule(rules, "login", request->brick, "ssl-allow");
    AUTO_FREE char *copy = names ? strdup(names) : NULL;
    char *rest = copy, *name;

    if (!names)
        return AUTH_DONT_CARE;
    while ((name = strsep(&rest, ", ")) != NULL)
        if (*name && request->tls_name[0] && fnmatch(name, request->tls_name, 0) == 0)
            return AUTH_ACCEPT;
    return AUTH_REJECT;
}

/* The rules of this moment: while host names are resolved, others may take their place. */
static int rules_copy(const struct xlator *xl, struct option_set *ret_rules)
{
    HOLD(&xl->graph->shown);

    return option_set_add(ret_rules, &xl->options);
}

/* glusterd lets no rule reject a server, so the volume's own login needs no name service. A login
 * or a key shows who the user is, except to a brick with a hand-written volfile. */
static enum auth_answer combine(const struct option_set *rules, const struct auth_request *request,
                                enum auth_answer login, bool is_trusted)
{
    const bool is_managed = option_set_get(rules, ADMISSION_VOLUME_OPTION);
    const struct admission_caller caller = {
        .is_host_known = login == AUTH_ACCEPT || (is_managed && is_trusted) ||
                         (request->has_key && option_set_get(rules, ADMISSION_KEYS_OPTION)),
        .is_user_known = is_managed && (is_trusted || request->has_key),
        .takes_root_for_all = is_managed,
    };

    if (login == AUTH_REJECT)
        return AUTH_REJECT;
    switch (address_admission(rules, request, caller)) {
    case ADMITTED:
        return AUTH_ACCEPT;
    case ADMISSION_UNRESOLVED:
        return is_trusted && caller.is_host_known ? AUTH_ACCEPT : AUTH_UNRESOLVED;
    case REFUSED_USER:
        return is_managed ? AUTH_UNKNOWN_USER : AUTH_REJECT;
    default:
        return is_managed ? AUTH_UNKNOWN_HOST : AUTH_REJECT;
    }
}

static enum auth_answer decide(const struct option_set *rules, const struct auth_request *request,
                               bool *ret_trusted)
{
    enum auth_answer login = login_answer(rules, request);

    *ret_trusted = login == AUTH_ACCEPT;
    if (request->tls_name)
        login = name_answer(rules, request);
    return combine(rules, request, login, *ret_trusted);
}

enum auth_answer auth_decide(const struct xlator *xl, const struct auth_request *request,
                             bool *ret_trusted)
{
    struct option_set rules = {};
    enum auth_answer answer = AUTH_REJECT; /* also without memory for the rules */

    *ret_trusted = false;
    if (rules_copy(xl, &rules) == 0)
        answer = decide(&rules, request, ret_trusted);
    option_set_fini(&rules);
    return answer;
}

bool auth_login_is_valid(const struct xlator *xl, const struct auth_request *request)
{
    HOLD(&xl->graph->shown);

    return login_answer(&xl->options, request) == AUTH_ACCEPT;
}

static enum auth_answer stays(const struct option_set *rules, const struct auth_request *request,
                              bool is_trusted)
{
    enum auth_answer name = request->tls_name ? name_answer(rules, request) : AUTH_DONT_CARE;

    return combine(rules, request, name == AUTH_DONT_CARE && is_trusted ? AUTH_ACCEPT : name,
                   is_trusted);
}

enum auth_answer auth_stays(const struct xlator *xl, const struct auth_request *request,
                            bool is_trusted)
{
    struct option_set rules = {};
    const enum auth_answer answer = rules_copy(xl, &rules) == 0 ? stays(&rules, request, is_trusted)
                                                                : AUTH_REJECT;

    option_set_fini(&rules);
    return answer;
}

void auth_refresh_names(const struct option_set *rules)
{
    for (unsigned i = 0; i < rules->count; i++)
        if (fnmatch("auth.addr.*", rules->pairs[i].key, 0) == 0 ||
            fnmatch("auth.ip.*", rules->pairs[i].key, 0) == 0 ||
            strcmp(rules->pairs[i].key, ADMISSION_SERVERS_OPTION) == 0 ||
            strcmp(rules->pairs[i].key, ADMISSION_ANY_USER_OPTION) == 0)
            address_list_refresh(rules->pairs[i].value);
}

/* --- rules that never count ------------------------------------------------------------------ */
/* "auth.MODULE.NAME.WHAT": whether a key has that form, and its NAME is no child's. */
static bool is_stray(const struct xlator *xl, const char *key, const char *module, const char *what)
{
    size_t length = strlen(key), before = strlen(module), after = strlen(what);

    if (length < before + after || strncmp(key, module, before) != 0 ||
        strcmp(key + length - after, what) != 0)
        return false;
    length -= before + after;
    for (uint32_t i = 0; i < xl->child_count; i++) {
        const char *name = xl->children[i]->name;
        if (strlen(name) == length && memcmp(key + before, name, length) == 0)
            return false;
    }
    return true;
}

void auth_report_strays(const struct xlator *xl)
{
    static const char *const forms[][2] = {
        { "auth.addr.", ".allow" },  { "auth.addr.", ".reject" },     { "auth.ip.", ".allow" },
        { "auth.login.", ".allow" }, { "auth.login.", ".ssl-allow" },
    };

    for (unsigned i = 0; i < xl->options.count; i++)
        for (size_t f = 0; f < ARRAY_SIZE(forms); f++)
            if (is_stray(xl, xl->options.pairs[i].key, forms[f][0], forms[f][1]))
                log_warn(xl, 0, "option %s has no effect: no subvolume here has that name",
                         xl->options.pairs[i].key);
}
