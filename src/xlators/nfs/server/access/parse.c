/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Parses the exports and netgroups files. An unknown option is an error, because it may have been
 * meant to restrict access. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/bom.h"
#include "xlators/nfs/server/access/table.h"
#include "xlators/nfs/server/rules.h"

#define BLANKS " \t\r"

struct parser {
    struct nfs_table *table;
    const char *file;
    unsigned line;
    char *error;
    struct map *used;           /* names of the netgroups that have been checked */
    struct nfs_netgroup *group; /* of the previous line */
};

static int refuse(const struct parser *parser, const char *what, const char *word)
{
    snprintf(parser->error, NFS_TABLE_ERROR_SIZE, "%s, line %u: %s '%.100s'", parser->file,
             parser->line, what, word);
    return -EINVAL;
}

/* Whether a word outside of quotes begins with '#'. */
static bool has_comment(const char *line, const char *end)
{
    bool is_quoted = false;

    for (const char *at = line; at < end; at++) {
        is_quoted ^= *at == '"';
        if (*at == '#' && !is_quoted && (at == line || strchr(BLANKS "\")", at[-1])))
            return true;
    }
    return false;
}

/* Joins continued lines. A comment is never continued. */
static char *line_next(struct parser *parser, char **rest)
{
    parser->line++;
    for (char *line = *rest, *end; line && (end = strchr(line, '\n')); line = end) {
        char *last = end - (end > *rest && end[-1] == '\r');
        if (last == *rest || last[-1] != '\\' || has_comment(line, end))
            break;
        last[-1] = end[0] = ' ';
        parser->line++;
    }
    return strsep(rest, "\n");
}

/* Skips blanks. false: the line ends, or a comment begins. */
static bool has_word(char **rest)
{
    if (*rest)
        *rest += strspn(*rest, BLANKS);
    return *rest && **rest && **rest != '#';
}

/* The word up to `closing`, without its first character. NULL: it does not end. */
static char *enclosed_next(char **rest, const char *closing)
{
    char *word = ++*rest;

    strsep(rest, closing);
    return *rest ? word : NULL;
}

/* Makes room for one more item, by doubling. */
static void *array_grow(void *items, size_t count, size_t item_bytes)
{
    return count & (count - 1) ? items : reallocarray(items, count ? 2 * count : 1, item_bytes);
}

static bool id_parse(const char *word, const char *prefix, uint32_t *ret_id, bool *ret_is_set)
{
    int64_t id;

    if (strncmp(word, prefix, strlen(prefix)) != 0 ||
        option_parse_int(word + strlen(prefix), &id) < 0 || id < -2 || id == -1 || id >= UINT32_MAX)
        return false;
    *ret_id = (uint32_t)id;
    *ret_is_set = true;
    return true;
}

static bool option_take(const char *word, struct nfs_terms *terms)
{
    bool unused;
    const struct {
        const char *on, *off;
        bool *field;
    } switches[] = {
        { "ro", "rw", &terms->is_read_only },
        { "root_squash", "no_root_squash", &terms->squashes_root },
        { "all_squash", "no_all_squash", &terms->squashes_all },
        { "secure", "insecure", &terms->needs_low_port },
        { "sync", "async", &unused },
        { "wdelay", "no_wdelay", &unused },
    };

    for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
        if (strcmp(word, switches[i].on) == 0 || strcmp(word, switches[i].off) == 0) {
            *switches[i].field = strcmp(word, switches[i].on) == 0;
            terms->names_root_squash |= switches[i].field == &terms->squashes_root;
            return true;
        }
    return !*word || strcmp(word, "sec=sys") == 0 || strcmp(word, "no_subtree_check") == 0 ||
           strncmp(word, "fsid=", strlen("fsid=")) == 0 ||
           id_parse(word, "anonuid=", &terms->anonymous_uid, &terms->has_uid) ||
           id_parse(word, "anongid=", &terms->anonymous_gid, &terms->has_gid);
}

static int options_take(const struct parser *parser, char *list, struct nfs_terms *terms)
{
    for (const char *word; (word = strsep(&list, ","));)
        if (!option_take(word, terms))
            return refuse(parser, "unsupported option", word);
    return 0;
}

/* Overwrites a dotted mask with its prefix length. Any other text stays. */
static void mask_shorten(char *mask)
{
    struct in_addr address;

    if (inet_pton(AF_INET, mask, &address) != 1)
        return;
    const uint32_t host_bits = ~ntohl(address.s_addr);
    if ((host_bits & (host_bits + 1)) == 0)
        snprintf(mask, sizeof("32"), "%d", __builtin_popcount(~host_bits));
}

/* A mistake with which the table is still returned. The first one is reported. */
static void flaw_note(const struct parser *parser, const char *what, const char *word)
{
    if (!parser->table->is_flawed)
        refuse(parser, what, word);
    parser->table->is_flawed = true;
}

static bool client_check(const struct parser *parser, const char *client)
{
    const bool is_possible = address_item_is_possible(client);

    if (!is_possible)
        flaw_note(parser, "no client can match", client);
    return is_possible;
}

/* Reports the undefined groups among those that an export uses. Others may be stale. */
static int groups_check(struct parser *parser, const char *top)
{
    struct parser at = *parser;
    const struct map *groups = &parser->table->groups;

    if (!map_get(groups, top, strlen(top)))
        flaw_note(parser, "the netgroups file does not define", top);
    if (map_get(parser->used, top, strlen(top)))
        return 0;
    at.file = "netgroups";
    void *used = map_put(parser->used, top, strlen(top));
    for (int ret = used ? 0 : -ENOMEM;; used = map_next(parser->used, used)) {
        if (!used || ret < 0)
            return ret;
        const char *name = map_key(parser->used, used);
        const struct nfs_netgroup *group = map_get(groups, name, strlen(name));
        for (size_t i = 0; group && i < group->count; i++) {
            const struct nfs_netgroup_member *member = &group->members[i];
            const size_t bytes = strlen(member->name);
            at.line = member->line;
            if (member->is_group && !map_get(groups, member->name, bytes))
                flaw_note(&at, "expected (host,,) or a defined netgroup, not", member->name);
            else if (member->is_group && !map_put(parser->used, member->name, bytes))
                ret = -ENOMEM;
        }
    }
}

/* "host (rw)" would open the export to everybody, so it is refused. */
static int client_add(struct parser *parser, struct nfs_table_entry entry, char *word)
{
    struct nfs_table *table = parser->table;

    if (*word == '(')
        return refuse(parser, "no client before", word);
    char *client = strsep(&word, "(");
    entry.client = client;
    char *options = strsep(&word, ")");
    if (options && (!word || *word))
        return refuse(parser, "malformed options of", entry.client);
    char *mask = strchr(client, '/');
    if (mask && !strchr(entry.client, ':'))
        mask_shorten(mask + 1);
    if (mask && (!mask[1] || mask[1 + strspn(mask + 1, "0123456789")]))
        return refuse(parser, "no prefix length in", entry.client);
    int ret = options_take(parser, options, &entry.terms);
    if (ret == 0 && *entry.client == '@' && !strchr(entry.client, ','))
        ret = groups_check(parser, entry.client + 1);
    if (ret < 0)
        return ret;
    if (*entry.client != '@' || strchr(entry.client, ','))
        client_check(parser, entry.client);
    struct nfs_table_entry *entries = array_grow(table->entries, table->count, sizeof(entry));
    if (!entries)
        return -ENOMEM;
    table->entries = entries;
    entries[table->count++] = entry;
    return 0;
}

static int export_parse(struct parser *parser, char *line)
{
    char *path = *line == '"' ? enclosed_next(&line, "\"") : strsep(&line, BLANKS);
    struct nfs_table_entry entry = { .path = path, .terms.is_read_only = true };
    int ret = 0;

    if (!path || *path != '/' || nfs_path_normalize(path) < 0 || !*path)
        return refuse(parser, "expected /VOLUME or a directory in it, not", path ?: "\"");
    while (ret == 0 && has_word(&line)) {
        char *word = strsep(&line, BLANKS);
        ret = *word == '-' ? options_take(parser, word + 1, &entry.terms)
                           : client_add(parser, entry, word);
    }
    return ret;
}

/* The host of "(host,user,domain)". An empty one means any. */
static const char *triple_host(struct parser *parser, char **line)
{
    char *triple = enclosed_next(line, ")");

    if (!triple || !strchr(triple, ','))
        return NULL;
    triple += strspn(triple, BLANKS);
    const char *after = triple + strcspn(triple, "," BLANKS);
    unsigned commas = 0;
    for (const char *at = triple; *at; at++)
        commas += *at == ',';
    if (commas > 2 || strchr(triple, '(') || after[strspn(after, BLANKS)] != ',') {
        flaw_note(parser, "expected one (host,user,domain), not", triple);
        parser->group->is_incomplete = true;
    }
    return *triple == ',' ? "*" : strsep(&triple, "," BLANKS);
}

static int netgroup_parse(struct parser *parser, char *line)
{
    const char *name = strsep(&line, BLANKS);

    if (*name == '(') {
        flaw_note(parser, "no netgroup's name, and no backslash on the line, before", name);
        if (parser->group)
            parser->group->is_incomplete = true;
        return 0;
    }
    struct nfs_netgroup *group = map_put(&parser->table->groups, name, strlen(name));
    parser->group = group;
    while (group && has_word(&line)) {
        struct nfs_netgroup_member member = { .is_group = *line != '(', .line = parser->line };
        member.name = member.is_group ? strsep(&line, BLANKS) : triple_host(parser, &line);
        if (!member.name)
            return refuse(parser, "expected (host,user,domain) in", name);
        if (strcmp(member.name, "-") == 0)
            continue;
        if (!member.is_group && !client_check(parser, member.name))
            group->is_incomplete = true;
        void *members = array_grow(group->members, group->count, sizeof(member));
        if (!members)
            return -ENOMEM;
        group->members = members;
        group->members[group->count++] = member;
    }
    return group ? 0 : -ENOMEM;
}

/* Skips a byte order mark, and takes a CR before more text for the end of a line. */
static char *text_prepare(char *text)
{
    for (char *at = text; (at = strchr(at, '\r'));) {
        char *next = at + strspn(at, BLANKS);
        if (*next != '\n')
            *at = '\n';
        at = next;
    }
    return text + bom_bytes(text, strlen(text));
}

static int lines_parse(struct parser parser, char *text, int (*parse)(struct parser *, char *))
{
    int ret = 0;

    if (!text)
        return -ENOMEM;
    text = text_prepare(text);
    for (char *line; ret == 0 && (line = line_next(&parser, &text));)
        ret = has_word(&line) ? parse(&parser, line) : 0;
    return ret;
}

int nfs_table_parse(const char *exports, const char *netgroups, char error[NFS_TABLE_ERROR_SIZE],
                    struct nfs_table **ret_table)
{
    AUTO(nfs_table) table = malloc(sizeof(*table));

    error[0] = '\0';
    if (!table)
        return -ENOMEM;
    *table = (struct nfs_table){
        .refs = 1,
        .exports = strdup(exports),
        .netgroups = strdup(netgroups),
        .groups = map_of(sizeof(struct nfs_netgroup)),
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        .decisions = map_of(sizeof(struct nfs_table_decision)),
    };
    struct map used = map_of(1);
    int ret = lines_parse((struct parser){ table, "netgroups", .error = error }, table->netgroups,
                          netgroup_parse);
    if (ret == 0)
        ret = lines_parse((struct parser){ table, "exports", .error = error, .used = &used },
                          table->exports, export_parse);
    map_clear(&used, NULL);
    if (ret == 0)
        *ret_table = TAKE(table);
    return ret;
}

static void group_fini(void *group)
{
    free(((struct nfs_netgroup *)group)->members);
}

void nfs_table_unref(struct nfs_table *table)
{
    if (!table || --table->refs > 0)
        return;
    map_clear(&table->groups, group_fini);
    map_clear(&table->decisions, NULL);
    free(table->entries);
    free(table->exports);
    free(table->netgroups);
    free(table);
}
