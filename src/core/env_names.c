/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Nothing interrupts getaddrinfo(3), and a silent name server keeps it for half a minute. So
 * lookups run on detached threads, which end when the queue is empty, and callers poll.
 * Keeps: the latest answer for each name and family, and for each address.
 * Locks: `mutex`, a leaf. */
#include "core/env_names.h"

#include <arpa/inet.h>
#include <resolv.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>

#include "core/address.h"
#include "core/env_host_name.h"
#include "core/env_internal.h"
#include "core/map.h"

#define PROMPT_NS (500 * NS_PER_MS)  /* then an earlier answer is used */
#define TIMEOUT_NS (900 * NS_PER_MS) /* just below the shortest that a resolver can have */
#define POLL_NS (50 * NS_PER_MS)

enum {
    ADDRESSES_MAX = 16,
    ENTRIES_MAX = 4096, /* of a table; beyond that, the least recently used one goes */
    THREADS_MAX = 32,   /* of a table */
    HOST_BYTES_MAX = 256,
};

struct question {
    int family;
    char host[HOST_BYTES_MAX]; /* padded with zeros; an address for a reverse lookup */
};

struct answer {
    int count; /* 0: there has been none */
    union {
        struct env_address addresses[ADDRESSES_MAX];
        char name[NI_MAXHOST];
    };
};

struct entry {
    struct answer good;
    int error;      /* of the latest lookup */
    bool is_absent; /* since the good answer, the name service has denied it */
    bool is_running;
    unsigned waiters;
    uint64_t ended_count, begun_ns, took_ns;
    STAILQ_ENTRY(entry) queued;
};

struct table {
    int (*look_up)(const struct question *question, struct answer *answer);
    struct map entries;
    STAILQ_HEAD(, entry) queue;
    unsigned threads;
};

enum purpose {
    FOR_COMMAND,
    FOR_ACCESS,     /* a recent failure is also better than a long wait */
    FOR_CONNECTION, /* the last address is worth trying even if the name is gone */
};

/* --- the name service ------------------------------------------------------------------------- */

static bool number_parse(const char *host, int family, struct env_address *ret_address)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };

    *ret_address = (struct env_address){ 0 };
    if (family != AF_INET6 && inet_pton(AF_INET, host, &v4.sin_addr) == 1)
        memcpy(&ret_address->sockaddr, &v4, ret_address->bytes = sizeof(v4));
    else if (family != AF_INET && inet_pton(AF_INET6, host, &v6.sin6_addr) == 1)
        memcpy(&ret_address->sockaddr, &v6, ret_address->bytes = sizeof(v6));
    return ret_address->bytes > 0;
}

/* glibc reports the status of the last source in nsswitch.conf. If that is not DNS, as in "files
 * dns myhostname", a failure of the name server looks like an unknown name. */
static bool hides_dns_failures(void)
{
    FILE *file = fopen("/etc/nsswitch.conf", "re");
    bool has_dns = false, ends_with_dns = false;
    char line[1024];

    while (file && fgets(line, sizeof(line), file)) {
        char *rest = NULL;
        line[strcspn(line, "#")] = '\0';
        const char *word = strtok_r(line, ": \t\r\n", &rest);
        if (!word || strcmp(word, "hosts") != 0)
            continue;
        while ((word = strtok_r(NULL, ": \t\r\n", &rest))) {
            if (strpbrk(word, "[=]")) /* an action */
                continue;
            ends_with_dns = strcmp(word, "dns") == 0 || strcmp(word, "resolve") == 0;
            has_dns |= ends_with_dns;
        }
    }
    if (file)
        (void)fclose(file); /* it was only read */
    return has_dns && !ends_with_dns;
}

/* Whether DNS itself says that there is no such record. */
static bool dns_denies(const char *name, int type)
{
    struct __res_state state = { 0 };
    unsigned char reply[NS_PACKETSZ];

    if (res_ninit(&state) < 0)
        return false;
    const bool is_denied = res_nsearch(&state, name, ns_c_in, type, reply, sizeof(reply)) < 0 &&
                           (state.res_h_errno == HOST_NOT_FOUND || state.res_h_errno == NO_DATA);
    res_nclose(&state);
    return is_denied;
}

static int addresses_resolve(const struct question *question, struct answer *answer)
{
    const int ret = env_direct_resolve(question->host, 0, question->family, answer->addresses,
                                       ADDRESSES_MAX);

    /* With a colon it is a malformed address, or one of the other family. */
    if (ret != -ENOENT || strchr(question->host, ':') || !hides_dns_failures())
        return ret;
    const bool is_unknown = (question->family == AF_INET6 || dns_denies(question->host, ns_t_a)) &&
                            (question->family == AF_INET || dns_denies(question->host, ns_t_aaaa));
    return is_unknown ? -ENOENT : -ENONET;
}

static bool domain_denies(res_state state, const char *name, const char *domain, int family)
{
    static const int types[] = { ns_t_a, ns_t_aaaa };
    unsigned char reply[NS_PACKETSZ];

    for (int i = family == AF_INET6; i <= (family != AF_INET); i++) {
        if (res_nquerydomain(state, name, domain, ns_c_in, types[i], reply, sizeof(reply)) >= 0)
            return false;
        if (state->res_h_errno != NO_DATA)
            return state->res_h_errno == HOST_NOT_FOUND;
    }
    return true;
}

/* systemd-resolved fails for any unknown name without a dot, even if the search domains have denied
 * it. So only their answers count. Without one, an uncached name shows whether DNS works. */
static bool short_name_is_unknown(const struct question *question, uint64_t took_ns)
{
    struct __res_state state = { 0 };
    unsigned domains = 0;
    char probe[32];

    if (strpbrk(question->host, ".:") || res_ninit(&state) < 0)
        return false;
    bool is_unknown = took_ns < (uint64_t)state.retrans * NS_PER_S; /* or a server was silent */
    for (char **domain = state.dnsrch; *domain && is_unknown; domain++) {
        if (!(*domain)[strspn(*domain, ".")])
            continue;
        domains++;
        is_unknown = domain_denies(&state, question->host, *domain, question->family);
    }
    snprintf(probe, sizeof(probe), "absent-%llx", (unsigned long long)env_now_ns());
    if (is_unknown && domains == 0)
        is_unknown = domain_denies(&state, probe, "example", AF_INET);
    res_nclose(&state);
    return is_unknown;
}

static int addresses_look_up(const struct question *question, struct answer *answer)
{
    const uint64_t begun_ns = env_now_ns();
    const int ret = addresses_resolve(question, answer);

    return ret == -ENONET && short_name_is_unknown(question, env_now_ns() - begun_ns) ? -ENOENT
                                                                                      : ret;
}

static bool dns_denies_address(const struct env_address *address)
{
    const void *sockaddr = &address->sockaddr;
    char name[sizeof("ip6.arpa.") + 4 * sizeof(struct in6_addr)], *end = name;

    if (address->sockaddr.ss_family == AF_INET) {
        const uint8_t *bytes = (const uint8_t *)&((const struct sockaddr_in *)sockaddr)->sin_addr;
        sprintf(name, "%u.%u.%u.%u.in-addr.arpa.", bytes[3], bytes[2], bytes[1], bytes[0]);
    } else {
        const uint8_t *bytes = ((const struct sockaddr_in6 *)sockaddr)->sin6_addr.s6_addr;
        for (size_t i = sizeof(struct in6_addr); i-- > 0;)
            end += sprintf(end, "%x.%x.", bytes[i] & 0xfu, (unsigned)bytes[i] >> 4);
        strcpy(end, "ip6.arpa.");
    }
    return dns_denies(name, ns_t_ptr);
}

static int name_look_up(const struct question *question, struct answer *answer)
{
    struct env_address address;

    if (!number_parse(question->host, AF_UNSPEC, &address))
        return -ENOENT;
    const int ret = getnameinfo((const struct sockaddr *)&address.sockaddr, address.bytes,
                                answer->name, NI_MAXHOST, NULL, 0, NI_NAMEREQD);
    if (ret == EAI_NONAME)
        return !hides_dns_failures() || dns_denies_address(&address) ? -ENOENT : -ENONET;
    return ret == 0 ? 1 : -ENONET;
}

/* --- the tables ------------------------------------------------------------------------------- */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
/* Two, because strangers cause reverse lookups and must not displace the servers' names. */
static struct table by_name = { .look_up = addresses_look_up },
                    by_address = { .look_up = name_look_up };

static void table_reset(struct table *table)
{
    struct entry *entry;

    table->entries.value_bytes = sizeof(*entry);
    table->threads = 0;
    STAILQ_INIT(&table->queue);
    map_each(&table->entries, entry) {
        entry->is_running = false;
        entry->waiters = 0;
    }
}

static void fork_before(void)
{
    pthread_mutex_lock(&mutex);
}

static void fork_parent(void)
{
    pthread_mutex_unlock(&mutex);
}

static void fork_child(void)
{
    table_reset(&by_name);
    table_reset(&by_address);
    pthread_mutex_unlock(&mutex);
}

/* Before libgfapi registers its handlers, so that a fork takes this lock last. */
__attribute__((constructor)) static void tables_init(void)
{
    table_reset(&by_name);
    table_reset(&by_address);
    pthread_atfork(fork_before, fork_parent, fork_child);
}

static void evict_locked(struct table *table)
{
    struct entry *entry, *oldest = NULL;

    map_each(&table->entries, entry)
        if (!entry->is_running && !entry->waiters &&
            (!oldest || entry->begun_ns < oldest->begun_ns))
            oldest = entry;
    if (oldest)
        map_remove(&table->entries, oldest);
}

/* What is known of the host from questions for other families. */
static void inherit_locked(const struct question *question, struct answer *answer)
{
    static const int families[] = { AF_UNSPEC, AF_INET, AF_INET6 };
    struct question other = *question;

    for (size_t f = 0; f < ARRAY_SIZE(families) && !answer->count; f++) {
        other.family = families[f];
        const struct entry *known = map_get(&by_name.entries, &other, sizeof(other));
        for (int i = 0; known && !known->is_absent && i < known->good.count; i++)
            if (question->family == AF_UNSPEC ||
                question->family == known->good.addresses[i].sockaddr.ss_family)
                answer->addresses[answer->count++] = known->good.addresses[i];
    }
}

static struct entry *entry_get_locked(struct table *table, const struct question *question)
{
    struct entry *entry = map_get(&table->entries, question, sizeof(*question));

    if (entry)
        return entry;
    if (table->entries.count >= ENTRIES_MAX)
        evict_locked(table);
    if (table->entries.count < ENTRIES_MAX)
        entry = map_put(&table->entries, question, sizeof(*question));
    if (entry && table == &by_name)
        inherit_locked(question, &entry->good);
    return entry;
}

/* --- lookups ---------------------------------------------------------------------------------- */

/* NULL: the thread is to end. */
static struct entry *queue_take(struct table *table)
{
    HOLD(&mutex);
    struct entry *entry = STAILQ_FIRST(&table->queue);

    if (entry)
        STAILQ_REMOVE_HEAD(&table->queue, queued);
    else
        table->threads--;
    return entry;
}

static void lookup_end_locked(struct entry *entry, int ret)
{
    entry->took_ns = env_now_ns() - entry->begun_ns;
    if (ret > 0 || ret == -ENOENT)
        entry->is_absent = ret < 0;
    entry->error = MIN(ret, 0);
    entry->is_running = false;
    entry->ended_count++;
}

static void *lookups_run(void *arg)
{
    struct table *table = arg;

    for (struct entry *entry; (entry = queue_take(table));) {
        struct question question;
        struct answer answer;
        memcpy(&question, map_key(&table->entries, entry), sizeof(question));
        answer.count = table->look_up(&question, &answer);
        HOLD(&mutex);
        if (answer.count > 0)
            entry->good = answer;
        lookup_end_locked(entry, answer.count);
    }
    return NULL;
}

static void lookup_begin_locked(struct table *table, struct entry *entry)
{
    pthread_t thread;

    if (entry->is_running)
        return;
    entry->is_running = true;
    entry->begun_ns = env_now_ns();
    if (table->threads < THREADS_MAX &&
        lane_thread_create(&thread, "name", LANE_THREAD_STACK_BYTES, lookups_run, table) == 0) {
        pthread_detach(thread);
        table->threads++;
    }
    if (table->threads > 0)
        STAILQ_INSERT_TAIL(&table->queue, entry, queued);
    else
        lookup_end_locked(entry, -ENOMEM);
}

/* --- callers ---------------------------------------------------------------------------------- */

static bool question_init(struct question *question, const char *host, int family)
{
    *question = (struct question){ .family = family };
    return (size_t)snprintf(question->host, HOST_BYTES_MAX, "%s", host) < HOST_BYTES_MAX;
}

static bool is_usable(const struct entry *entry, enum purpose purpose)
{
    return entry->good.count && (!entry->is_absent || purpose == FOR_CONNECTION);
}

static bool is_worth_waiting(const struct entry *entry, enum purpose purpose)
{
    if (!is_usable(entry, purpose) && !(purpose == FOR_ACCESS && entry->ended_count))
        return true;
    return entry->took_ns < TIMEOUT_NS && env_now_ns() < entry->begun_ns + PROMPT_NS;
}

static int answer_get(struct table *table, const struct question *question, enum purpose purpose,
                      const _Atomic bool *is_given_up, struct answer *ret_answer)
{
    HOLD(&mutex);
    struct entry *entry = entry_get_locked(table, question);

    if (!entry)
        return -ENOMEM;
    const uint64_t ended_count = entry->ended_count;
    lookup_begin_locked(table, entry);
    for (uint64_t ns = NS_PER_MS / 10;
         entry->ended_count == ended_count && is_worth_waiting(entry, purpose);
         ns = MIN(2 * ns, POLL_NS)) {
        if (is_given_up && *is_given_up)
            return -ECANCELED;
        entry->waiters++;
        hold_end(&(pthread_mutex_t *){ &mutex });
        env_sleep(ns);
        hold_begin(&mutex);
        entry->waiters--;
    }
    *ret_answer = entry->good;
    if (is_usable(entry, purpose))
        return 0;
    return entry->is_absent && purpose == FOR_ACCESS ? -ENOENT : entry->error;
}

void env_names_each(void (*note)(const char *host, const char *address, void *arg), void *arg)
{
    const struct entry *entry;
    char text[NI_MAXHOST];

    HOLD(&mutex);
    map_each(&by_name.entries, entry) {
        const struct question *question = map_key(&by_name.entries, entry);
        for (int i = 0; i < entry->good.count; i++) {
            const struct env_address *address = &entry->good.addresses[i];
            if (getnameinfo((const struct sockaddr *)&address->sockaddr, address->bytes, text,
                            sizeof(text), NULL, 0, NI_NUMERICHOST) == 0)
                note(question->host, text, arg);
        }
    }
}

void env_name_remember(const char *host, const char *address)
{
    struct question question;
    struct env_address parsed;

    if (!question_init(&question, host, AF_UNSPEC) || !number_parse(address, AF_UNSPEC, &parsed))
        return;
    HOLD(&mutex);
    struct entry *entry = entry_get_locked(&by_name, &question);
    for (int i = 0; entry && i < entry->good.count; i++)
        if (memcmp(&entry->good.addresses[i].sockaddr, &parsed.sockaddr, parsed.bytes) == 0)
            return;
    if (entry && entry->good.count < ADDRESSES_MAX)
        entry->good.addresses[entry->good.count++] = parsed;
}

static int resolve(const char *host, uint16_t port, int family, enum purpose purpose,
                   const _Atomic bool *is_given_up, struct env_address *ret_addresses, int max)
{
    struct answer answer = { .count = 1 };
    struct question question;

    if (max < 1)
        return -EINVAL;
    if (!host) /* the wildcard address needs no name service */
        return env_direct_resolve(NULL, port, family, ret_addresses, max);
    if (!question_init(&question, host, family))
        return -ENOENT;
    const int ret = number_parse(host, family, answer.addresses)
                        ? 0
                        : answer_get(&by_name, &question, purpose, is_given_up, &answer);
    if (ret < 0)
        return ret;
    for (int i = 0; i < MIN(answer.count, max); i++) {
        ret_addresses[i] = answer.addresses[i];
        address_set_port(&ret_addresses[i], port);
    }
    return MIN(answer.count, max);
}

int env_socket_resolve(const char *host, uint16_t port, int family,
                       struct env_address *ret_addresses, int max)
{
    return resolve(host, port, family, FOR_COMMAND, NULL, ret_addresses, max);
}

int env_socket_resolve_unless(const char *host, uint16_t port, int family,
                              struct env_address *ret_addresses, int max,
                              const _Atomic bool *is_given_up)
{
    return resolve(host, port, family, FOR_CONNECTION, is_given_up, ret_addresses, max);
}

int env_resolve_listed(const char *host, struct env_address *ret_addresses, int max)
{
    if (env_kind() == ENV_SIM)
        return env_resolve(host, 0, AF_UNSPEC, ret_addresses, max);
    return resolve(host, 0, AF_UNSPEC, FOR_ACCESS, NULL, ret_addresses, max);
}

int env_host_name(const struct env_address *address, char name[NI_MAXHOST])
{
    struct question question = { 0 };
    struct answer answer;

    address_host(address, question.host);
    const int ret = env_kind() == ENV_SIM
                        ? -ENOENT
                        : answer_get(&by_address, &question, FOR_ACCESS, NULL, &answer);
    snprintf(name, NI_MAXHOST, "%s", ret == 0 ? answer.name : "");
    return ret == 0 || ret == -ENOENT ? ret : -EAGAIN;
}

void env_name_refresh(const char *host)
{
    struct question question;

    if (env_kind() == ENV_SIM || !question_init(&question, host, AF_UNSPEC))
        return;
    HOLD(&mutex);
    struct entry *entry = entry_get_locked(&by_name, &question);
    if (entry)
        lookup_begin_locked(&by_name, entry);
}

struct env_name_state env_name_state(const char *host)
{
    struct question question;

    HOLD(&mutex);
    const struct entry *entry = question_init(&question, host, AF_UNSPEC)
                                    ? map_get(&by_name.entries, &question, sizeof(question))
                                    : NULL;
    if (!entry)
        return (struct env_name_state){ 0 };
    const uint64_t running_ns = entry->is_running ? env_now_ns() - entry->begun_ns : 0;
    return (struct env_name_state){ entry->begun_ns, MAX(entry->took_ns, running_ns), entry->error,
                                    entry->good.count > 0, entry->is_running };
}
