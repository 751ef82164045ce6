/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/secure/confinement.h"

#include <errno.h>

#include "fop/fop_codec.h"
#include "fop/lock_commands.h"
#include "fop/migration.h"
#include "graph/census.h"
#include "rpc/flood.h"
#include "xlators/protocol/server/session.h"

#define TERM_NS (2 * NS_PER_S)     /* after which a gfid is traced again */
#define TIDYING_NS (60 * NS_PER_S) /* to sync and unmark what was moved out or removed */
#define RETRY_NS (20 * NS_PER_MS)

enum {
    SLOTS = 8192,
    DEPTH_MAX = 4096,
};

struct confinement {
    gfid_t repaired;             /* the latest directory whose names were recorded */
    bool has_walked, is_walking; /* to record those of the whole tree */
    struct known {
        gfid_t gfid;
        gfid_t parent;      /* in which the client has found it, or null */
        uint64_t inside_ns; /* when it was last shown to be inside, or 0 */
    } slots[SLOTS];
};

struct confinement *confinement_new(void)
{
    return calloc(1, sizeof(struct confinement));
}

/* Valid until the next wait. */
static struct known *known_of(const struct session *session, const gfid_t *gfid)
{
    struct known *known = &session->confinement->slots[gfid_key(gfid) % SLOTS];

    if (!gfid_equal(&known->gfid, gfid))
        *known = (struct known){ .gfid = *gfid };
    return known;
}

static bool was_inside(const struct session *session, const gfid_t *gfid, uint64_t within_ns)
{
    const uint64_t inside_ns = known_of(session, gfid)->inside_ns;

    return gfid_equal(gfid, &session->subdir->gfid) ||
           (inside_ns && env_now_ns() < inside_ns + within_ns);
}

/* --- tracing a gfid to the top ---------------------------------------------------------------- */

/* Dates the result by its oldest evidence, so that a tree that was moved out expires as a whole. */
static int directory_trace(struct session *session, struct census *census, gfid_t directory,
                           uint64_t *ret_inside_ns)
{
    gfid_t at = directory;

    for (unsigned depth = 0; !was_inside(session, &at, TERM_NS); depth++) {
        struct census_record record;
        const int ret = depth < DEPTH_MAX ? census_read(census, &at, &record) : -ELOOP;
        if (ret < 0)
            return ret;
        const bool has_parent = S_ISDIR(record.type) && record.name_count == 1;
        if (has_parent)
            at = record.names[0].parent;
        census_record_fini(&record);
        if (!has_parent)
            return record.type ? -EACCES : -ESTALE;
    }
    *ret_inside_ns = gfid_equal(&at, &session->subdir->gfid) ? env_now_ns()
                                                             : known_of(session, &at)->inside_ns;
    known_of(session, &directory)->inside_ns = *ret_inside_ns;
    return 0;
}

static int entry_ignore(void *arg, const gfid_t *gfid, bool was_repaired)
{
    (void)arg, (void)gfid, (void)was_repaired;
    return 0;
}

/* For files from before gfid2path. If it fails, they are still known from their lookups. */
static void names_record(struct session *session, struct census *census, const gfid_t *directory)
{
    const struct census_walker walker = { &session->client->gone, .found = entry_ignore };

    if (gfid_equal(&session->confinement->repaired, directory))
        return;
    session->confinement->repaired = *directory;
    (void)census_list(census, directory, &walker);
}

static void name_ignore(void *arg, const gfid_t *parent, const char *name)
{
    (void)arg, (void)parent, (void)name;
}

/* For such a file whose lookup is forgotten. Once for each connection, as it may be outside. */
static void tree_record(struct session *session)
{
    const struct census_walker walker = { &session->client->is_away, .unrecorded = name_ignore };
    struct confinement *confinement = session->confinement;
    struct census *census = census_of(session->export_);

    while (confinement->is_walking)
        env_sleep(RETRY_NS);
    if (confinement->has_walked || !census)
        return;
    confinement->has_walked = confinement->is_walking = true;
    (void)census_complete_tree(census, &session->subdir->gfid, &walker); /* the trace tells */
    confinement->is_walking = false;
}

static int trace(struct session *session, const gfid_t *gfid)
{
    struct census *census = census_of(session->export_);
    const gfid_t found_in = known_of(session, gfid)->parent;
    struct census_record record;
    uint64_t inside_ns = 0;
    int ret = census ? census_read(census, gfid, &record) : -ENOTCONN;

    if (ret < 0)
        return ret;
    ret = record.type || record.is_stray ? -EACCES : -ENOENT;
    for (uint32_t i = 0; i < record.name_count && ret < 0; i++)
        ret = directory_trace(session, census, record.names[i].parent, &inside_ns);
    if (ret < 0 && record.lacks_names && !gfid_is_null(&found_in) &&
        (ret = directory_trace(session, census, found_in, &inside_ns)) == 0)
        names_record(session, census, &found_in);
    const bool is_unknown = record.lacks_names && !record.is_stray && gfid_is_null(&found_in);
    census_record_fini(&record);
    if (ret == 0)
        known_of(session, gfid)->inside_ns = inside_ns;
    if (ret == -EACCES && is_unknown)
        return -ENODATA;
    return ret == -EACCES && (record.is_stray || record.is_unlinked) ? -ESTALE : ret;
}

/* -ENOENT: the brick has nothing with this gfid. -ENODATA: only a lookup can show where it is. */
static int gfid_check(struct session *session, const gfid_t *gfid)
{
    char text[UUID_TEXT_SIZE];
    int ret = was_inside(session, gfid, TERM_NS) ? 0 : trace(session, gfid);

    /* A rename changes the name before its record. */
    if (ret == -EACCES || ret == -ESTALE || ret == -ENODATA) {
        env_sleep(RETRY_NS);
        ret = trace(session, gfid);
    }
    if (ret == -ENODATA) {
        tree_record(session);
        ret = trace(session, gfid);
    }
    if (ret == -EACCES && flood_admits(session->client->address))
        log_warn(session->server, 0, "refusing gfid %s to client %s: it is outside %s",
                 gfid_format(gfid, text), session->client->address, session->subdir_path);
    return ret;
}

/* --- requests --------------------------------------------------------------------------------- */

static bool is_unlock(enum fop op, const union fop_args *args)
{
    return (op == FOP_INODELK && args->inodelk.lock.type == RANGE_UNLOCK) ||
           (op == FOP_FINODELK && args->finodelk.lock.type == RANGE_UNLOCK) ||
           (op == FOP_ENTRYLK && args->entrylk.cmd == ENTRY_CMD_UNLOCK) ||
           (op == FOP_FENTRYLK && args->fentrylk.cmd == ENTRY_CMD_UNLOCK);
}

static bool is_tidying(enum fop op)
{
    return op == FOP_XATTROP || op == FOP_FXATTROP || op == FOP_FSYNC || op == FOP_FSYNCDIR;
}

/* The inode also lists the descriptors of OPENs that have not been checked yet. */
static bool is_held_open(struct session *session, struct inode *inode)
{
    if (!inode_is_open_by(inode, session->client))
        return false;
    HOLD(&session->fds.mutex);
    for (uint32_t i = 0; i < session->fds.room; i++)
        if (session->fds.fds[i] && session->fds.fds[i]->inode == inode)
            return true;
    return false;
}

int confinement_check_inode(struct session *session, struct inode *inode, enum fop op,
                            const union fop_args *args)
{
    assert(session->subdir);
    if (op == FOP_LOOKUP && args->lookup.name[0] && inode != args->lookup.parent)
        return 0; /* only what the client expects to find */
    if (was_inside(session, &inode->gfid, is_tidying(op) ? TIDYING_NS : TERM_NS) ||
        is_unlock(op, args))
        return 0;
    const bool is_by_name = fop_info[op].class_ == CLASS_ENTRY &&
                            (op != FOP_LOOKUP || args->lookup.name[0]);
    if (!is_by_name && is_held_open(session, inode))
        return 0;
    const int ret = gfid_check(session, &inode->gfid);
    if (ret == -ENOENT || ret == -ESTALE) /* a directory is locked before it is repaired */
        return fop_info[op].class_ == CLASS_LOCK ? 0 : -ESTALE;
    return ret == -ENODATA ? -ESTALE : ret; /* the client then looks its name up again */
}

static bool names_identity(const struct dict *dict)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if (strstr(key, "trusted.gfid"))
            return true;
    return false;
}

int confinement_check_request(struct session *session, enum fop op, const union fop_args *args)
{
    const struct dict *xdata = *fop_args_xdata(op, args);
    gfid_t gfid;

    if (fop_info[op].modifies == MODIFIES_NOTHING && op != FOP_IPC)
        return 0;
    if (names_identity(xdata) || (op == FOP_XATTROP && names_identity(args->xattrop.dict)) ||
        (op == FOP_FXATTROP && names_identity(args->fxattrop.dict)))
        return -EPERM;
    /* A new name with the gfid of an existing file would be a link to it. */
    if (dict_get_gfid(xdata, op == FOP_IPC ? MIGRATION_GFID_KEY : "gfid-req", &gfid) < 0)
        return 0;
    const int ret = gfid_check(session, &gfid);
    return ret == -ENOENT ? 0 : ret == -ENODATA ? -EACCES : ret;
}

void confinement_note_reply(struct session *session, enum fop op, const union fop_args *args,
                            const union fop_reply *reply)
{
    if (op == FOP_CREATE)
        known_of(session, &reply->create.stat.gfid)->inside_ns = env_now_ns();
    if (op == FOP_LOOKUP && args->lookup.name[0])
        known_of(session, &reply->lookup.stat.gfid)->parent = args->lookup.parent->gfid;
    if (op == FOP_READDIRP)
        for (const struct dirent_entry *e = reply->readdirp.entries.first; e; e = e->next)
            known_of(session, &e->stat->gfid)->parent = args->readdirp.fd->inode->gfid;
}
