/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "names.h"

#include <fcntl.h>
#include <linux/fs.h>

#include "fop/rename_flags.h"
#include "trash.h"

#define ANY_OBJECT (~VALUE(0))

bool names_allow_rescue;

static bool is_for_directory(unsigned name)
{
    return name >= FILE_NAMES;
}

/* `allowed` is from before the operation's own update was counted. */
static void check_allowed(unsigned dir, unsigned name, value_set allowed, value_set found,
                          const char *by)
{
    if (allowed & found)
        return;
    variable_tell(&objects[dir].names[name]);
    wrong("%s: %s finds #%u/%s %s, but it can only be %#llx",
          found == VALUE(0) ? "a name is lost" : "a name is wrong", by, dir, name_texts[name],
          found == VALUE(0) ? "missing" : "present", (unsigned long long)allowed);
}

static void check_name(unsigned dir, unsigned name, uint64_t begun, value_set found, const char *by)
{
    /* A power loss may take a new directory away, and with it all that it holds. */
    if (found != VALUE(0) || object_is_established(dir))
        check_allowed(dir, name, variable_allowed(&objects[dir].names[name], begun), found, by);
}

int name_lookup(struct app *app, unsigned dir, unsigned name)
{
    AUTO(dict) xdata = gfid_request();
    const struct lookup_args args = { .parent = app_inode(app, dir),
                                      .name = name_texts[name],
                                      .xdata = xdata };
    uint64_t begun = history_now();
    union fop_reply reply;
    int ret = app_call(app, FOP_LOOKUP, &args, &reply);
    const gfid_t gfid = reply.lookup.stat.gfid;
    unsigned object = ret < 0 ? 0 : object_find(&gfid);

    fop_reply_fini(FOP_LOOKUP, &reply);
    app_tell(app, ret, "lookup #%u/%s = #%u", dir, name_texts[name], object);
    if (ret >= 0 && !object)
        wrong("a name is wrong: #%u/%s has a gfid that nobody gave it", dir, name_texts[name]);
    if (ret >= 0 || ret == -ENOENT)
        check_name(dir, name, begun, VALUE(object), "lookup");
    return ret < 0 ? ret : (int)object;
}

/* --- changes ---------------------------------------------------------------------------------- */

static struct update *name_update(struct app *app, unsigned dir, unsigned name, value_set values)
{
    struct update *update = update_begin(&objects[dir].names[name], values, app->client->mount);

    update->owner = app_inode(app, dir);
    return update;
}

/* Ends the update, after checking what its result implies about the name's previous value. */
static void name_update_end(struct update *update, unsigned dir, unsigned name,
                            enum outcome outcome, value_set found, const char *by)
{
    update->outcome = OUTCOME_REFUSED;
    if (found)
        check_name(dir, name, update->begun, found, by);
    update->outcome = OUTCOME_OPEN;
    update_end(update, outcome);
}

static value_set found_by_creation(int ret)
{
    return ret >= 0 ? VALUE(0) : ret == -EEXIST ? ANY_OBJECT : 0;
}

int name_create(struct app *app, unsigned dir, unsigned name, struct fd **ret_fd)
{
    AUTO(dict) xdata = dict_new();
    struct fd *fd = fd_new(NULL, O_RDWR, app->call.pid);
    const struct mkdir_args make_dir = {
        .parent = app_inode(app, dir), .name = name_texts[name], .mode = 0755, .xdata = xdata
    };
    const struct create_args make_file = {
        .parent = make_dir.parent,
        .name = make_dir.name,
        .fd = fd,
        .flags = O_RDWR | O_CREAT | O_EXCL,
        .mode = S_IFREG | 0644,
        .xdata = xdata,
    };
    unsigned mount = app->client->mount;
    gfid_t gfid;

    gfid_generate(&gfid);
    must(dict_set_gfid(xdata, "gfid-req", &gfid), "request a gfid");
    unsigned object = object_new(dir, is_for_directory(name), &gfid);
    struct update *update = objects[object].birth = name_update(app, dir, name, VALUE(object));
    int ret = is_for_directory(name) ? app_run(app, FOP_MKDIR, &make_dir)
                                     : app_run(app, FOP_CREATE, &make_file);
    app_tell(app, ret, "create #%u/%s as #%u (%02x%02x)", dir, name_texts[name], object,
             ((const uint8_t *)&gfid)[0], ((const uint8_t *)&gfid)[1]);
    name_update_end(update, dir, name, outcome_of(ret), found_by_creation(ret), "create");
    if (ret >= 0 && ret_fd)
        *ret_fd = fd;
    else
        app_release(app, fd, mount);
    return ret < 0 ? ret : (int)object;
}

int name_link(struct app *app, unsigned file, unsigned dir, unsigned name)
{
    const struct link_args args = { .inode = app_inode(app, file),
                                    .newparent = app_inode(app, dir),
                                    .newname = name_texts[name] };
    struct update *update = name_update(app, dir, name, VALUE(file));

    objects[file].links++;
    int ret = app_run(app, FOP_LINK, &args);
    objects[file].links -= outcome_of(ret) == OUTCOME_REFUSED;
    app_tell(app, ret, "link #%u as #%u/%s", file, dir, name_texts[name]);
    /* A repeated link that finds the same file under the name counts as a success. */
    name_update_end(update, dir, name, outcome_of(ret),
                    found_by_creation(ret) | (ret >= 0 ? VALUE(file) : 0), "link");
    return ret;
}

/* If only one directory can have been removed, it must have been empty. */
static void check_was_empty(value_set removed, uint64_t begun)
{
    removed &= ANY_OBJECT;
    for (unsigned name = 0; __builtin_popcountll(removed) == 1 && name < NAMES; name++)
        check_name((unsigned)__builtin_ctzll(removed), name, begun, VALUE(0), "rmdir");
}

/* Success does not show that the name existed: if a reply is lost, the repeated request may find
 * that another client has removed it. If it finds another object, it leaves that alone, also one
 * that a power loss has brought back. */
int name_remove(struct app *app, unsigned dir, unsigned name)
{
    const struct rmdir_args of_dir = { .parent = app_inode(app, dir), .name = name_texts[name] };
    const struct unlink_args of_file = { .parent = of_dir.parent, .name = of_dir.name };
    struct removal removal;

    removal_begin(&removal, &objects[dir].names[name]);
    struct update *update = name_update(app, dir, name, VALUE(0));
    update_allow_undetected_loss(update);
    int ret = is_for_directory(name) ? app_run(app, FOP_RMDIR, &of_dir)
                                     : app_run(app, FOP_UNLINK, &of_file);
    app_tell(app, ret, "remove #%u/%s", dir, name_texts[name]);
    update->outcome = OUTCOME_REFUSED;
    value_set before = variable_allowed(removal.name, removal.begun);
    if (ret >= 0 && !(before & VALUE(0)))
        check_was_empty(before, removal.begun);
    removal_end(&removal, outcome_of(ret));
    name_update_end(update, dir, name, outcome_of(ret), ret == -ENOENT ? VALUE(0) : 0, "remove");
    return ret;
}

int name_rename(struct app *app, unsigned dir, unsigned name, unsigned to_dir, unsigned to_name)
{
    const struct rename_args args = { .oldparent = app_inode(app, dir),
                                      .newparent = app_inode(app, to_dir),
                                      .oldname = name_texts[name],
                                      .newname = name_texts[to_name] };
    struct removal removal;

    assert(dir != to_dir || name != to_name);
    assert(!is_for_directory(name) || dir == to_dir);
    removal_begin(&removal, &objects[to_dir].names[to_name]);
    struct update *to = name_update(app, to_dir, to_name, 0);
    struct update *from = name_update(app, dir, name, VALUE(0));
    to->source = from->variable;
    int ret = app_run(app, FOP_RENAME, &args);
    app_tell(app, ret, "rename #%u/%s to #%u/%s", dir, name_texts[name], to_dir,
             name_texts[to_name]);
    /* A subvolume of one brick loses its quorum with its connection, and the request is repeated.
     * If another client has moved the file on meanwhile, or even removed the new directory, that
     * looks like a lost race. The outcome is open then, as after any loss of quorum. */
    if ((ret == -ENOENT || ret == -ESTALE) && app->has_lost_only_brick)
        ret = -ENOTCONN;
    enum outcome outcome = outcome_of(ret);

    to->outcome = OUTCOME_REFUSED;
    value_set replaced = variable_allowed(removal.name, removal.begun);
    value_set moved = variable_allowed(from->variable, removal.begun) & ANY_OBJECT;
    if (ret >= 0 && !(replaced & (VALUE(0) | moved)))
        check_was_empty(replaced, removal.begun);
    removal_end(&removal, outcome);
    name_update_end(to, to_dir, to_name, outcome, 0, "rename");
    /* Between two links to one file, a rename does nothing. */
    bool may_stay = ret >= 0 && !is_for_directory(name) && (replaced & moved);
    bool is_missing = ret == -ENOENT && object_must_exist(to_dir);
    name_update_end(from, dir, name, may_stay ? OUTCOME_OPEN : outcome,
                    ret >= 0     ? ANY_OBJECT
                    : is_missing ? VALUE(0)
                                 : 0,
                    "rename");
    return ret;
}

int name_exchange(struct app *app, unsigned dir, unsigned name, unsigned to_dir, unsigned to_name)
{
    AUTO(dict) xdata = dict_new();
    const struct rename_args args = { .oldparent = app_inode(app, dir),
                                      .newparent = app_inode(app, to_dir),
                                      .oldname = name_texts[name],
                                      .newname = name_texts[to_name],
                                      .xdata = xdata };
    const value_set one = variable_allowed(&objects[dir].names[name], history_now());
    const value_set other = variable_allowed(&objects[to_dir].names[to_name], history_now());

    if (!xdata || dict_set_int(xdata, RENAME_FLAGS_KEY, RENAME_EXCHANGE) < 0)
        return -ENOMEM;
    struct update *to = name_update(app, to_dir, to_name, one);
    struct update *from = name_update(app, dir, name, other);
    const int ret = app_run(app, FOP_RENAME, &args);
    app_tell(app, ret, "exchange #%u/%s and #%u/%s", dir, name_texts[name], to_dir,
             name_texts[to_name]);
    update_end(to, outcome_of(ret));
    update_end(from, outcome_of(ret));
    return ret;
}

/* --- directories ------------------------------------------------------------------------------ */

static int with_open_directory(struct app *app, unsigned dir, int (*fn)(struct app *, struct fd *))
{
    struct inode *inode = app_inode(app, dir);
    unsigned mount = app->client->mount;
    if (!inode)
        return -ENOTCONN;

    struct fd *fd = fd_new(inode, O_RDONLY | O_DIRECTORY, app->call.pid);
    fd->is_dir = true;
    int ret = app_run(app, FOP_OPENDIR, &(struct opendir_args){ .inode = inode, .fd = fd });
    if (ret >= 0)
        ret = fn(app, fd);
    app_release(app, fd, mount);
    return ret;
}

static bool note_rescued(const char *text)
{
    const char *dot = strchr(text, '.');
    gfid_t gfid;

    if (!names_allow_rescue || !dot || gfid_parse(dot + 1, &gfid) < 0 || !object_find(&gfid))
        return false;
    return objects[object_find(&gfid)].is_rescued = true;
}

static int name_bit(const char *text)
{
    for (unsigned name = 0; name < NAMES; name++)
        if (strcmp(text, name_texts[name]) == 0)
            return 1 << name;
    if (strcmp(text, ".") != 0 && strcmp(text, "..") != 0 && !strstr(text, JUNK_PREFIX) &&
        !note_rescued(text))
        wrong("a name is wrong: a listing has %s, which nobody created", text);
    return 0;
}

/* With app->between_pages, each page has one entry. */
static int read_names(struct app *app, struct fd *fd)
{
    struct readdirp_args args = { .fd = fd, .size = app->between_pages ? 1 : 4096 };
    int listed = 0, ret = 0;
    unsigned page = 0;

    for (bool has_more = true; has_more;) {
        union fop_reply reply;
        ret = app_call(app, FOP_READDIRP, &args, &reply);
        has_more = ret >= 0 && reply.readdirp.entries.first;
        for (const struct dirent_entry *at = reply.readdirp.entries.first; at; at = at->next) {
            listed |= name_bit(at->name);
            args.offset = at->off;
        }
        fop_reply_fini(FOP_READDIRP, &reply);
        if (has_more && app->between_pages)
            app->between_pages(page++);
    }
    return ret < 0 ? ret : listed;
}

int directory_list(struct app *app, unsigned dir)
{
    uint64_t begun = history_now();
    int listed = with_open_directory(app, dir, read_names);

    app_tell(app, listed, "list #%u = %#x", dir, (unsigned)MAX(listed, 0));
    for (unsigned name = 0; listed >= 0 && name < NAMES; name++) {
        const struct variable *variable = &objects[dir].names[name];
        bool is_changing = false; /* POSIX lets a listing omit a name that is replaced meanwhile */
        for (const struct update *update = variable->updates; update; update = update->next)
            is_changing |= update->ended > begun;
        if (!is_changing)
            check_name(dir, name, begun, listed >> name & 1 ? ANY_OBJECT : VALUE(0), "a listing");
    }
    return listed;
}

static int sync_open(struct app *app, struct fd *fd)
{
    return app_run(app, FOP_FSYNCDIR, &(struct fsyncdir_args){ .fd = fd });
}

int directory_sync(struct app *app, unsigned dir)
{
    const struct inode *owner = app_inode(app, dir);
    unsigned mount = app->client->mount;
    uint64_t begun = history_now();
    int ret = app_tell(app, with_open_directory(app, dir, sync_open), "fsync #%u", dir);

    for (unsigned name = 0; name < NAMES; name++) {
        if (ret >= 0)
            variable_note_sync(&objects[dir].names[name], begun, mount, owner);
        else
            variable_disown(&objects[dir].names[name], owner);
    }
    return ret;
}
