/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One brick and four clients under kills, power losses and cut cables. The clients overwrite,
 * append, create, rename, remove, lock and sync; the checkers of history.c look at every answer,
 * and at the end at what is left.
 *
 *     sim-cluster 1 20000              seeds 1 to 20000
 *     sim-cluster 4711                 this one again, told step by step
 *     sim-cluster 1 2000 -power -kept  without a kind of fault, with a laxer check (see rules)
 *     sim-cluster help                 what there is of these
 *     sim-cluster 1 2000 lock          with a bug planted (replay, lock, fsync): passes when found
 */
#include <stdlib.h>
#include <string.h>

#include "core/buf.h"
#include "history.h"
#include "world.h"

enum {
    CLIENTS = 4,
    VISITOR = CLIENT + CLIENTS, /* makes the files, and looks at them at the end */
    FILES = 3,                  /* of registers */
    STEPS = 40,                 /* of each client */
    OBJECTS = CLIENTS * STEPS,
    FAULTS_MAX = 4,
    TWICE = 16,
    DEAF_S = 6,  /* a client closes, as the dead do, when it hears nothing for so long */
    GONE_S = 20, /* a brick that was killed removes what nobody has opened again after this */
    FREE_S = 10, /* a lock is free so long after its owner's death */
    PATIENCE_S = 3000,
    NAME_BYTES = 32,
    APPENDED_BYTES_MAX = 1 << 20,
};

/* --- what is done to them, and what is promised ----------------------------------------------- */

enum rule {
    KILL,
    POWER,
    LEAVE,
    CUT,
    SLOW,
    FAIL,
    STARVE,
    ANSWERS,
    KEPT,
    UNLINKED,
    UNSYNCED,
    REPEATED,
    STRICT,
    LOCKING,
    RULES
};
static struct {
    const char *name;
    bool is_on;
    const char *help;
} rules[RULES] = {
    [KILL] = { "kill", true, "the brick is killed" },
    [POWER] = { "power", true, "the brick loses power" },
    [LEAVE] = { "leave", true, "clients are killed" },
    [CUT] = { "cut", true, "cables are cut, in one direction or both" },
    [SLOW] = { "slow", true, "packets are late or lost" },
    [FAIL] = { "fail", true, "calls of the brick or a client on what is outside fail" },
    [STARVE] = { "starve", true,
                 "the brick has no fibers left: locks can be given back all the same" },
    [ANSWERS] = { "answers", true, "no call fails before the brick was away for 15 s in all" },
    [KEPT] = { "kept", true, "no lock is lost before the brick was away for a second in all" },
    [UNLINKED] = { "unlinked", true, "a removed file that is open survives the brick" },
    [UNSYNCED] = { "unsynced", true, "fsync fails when a power loss took what it was to sync" },
    [REPEATED] = { "repeated", true,
                   "no append is done twice, though power is lost before its answer" },
    [STRICT] = { "strict", false, "clients have strict-locks on, or would not notice a lost lock" },
    [LOCKING] = { "locks", true, "clients lock files" },
};

static bool rule_set(const char *word)
{
    for (unsigned i = 0; i < RULES; i++)
        if ((word[0] == '+' || word[0] == '-') && strcmp(word + 1, rules[i].name) == 0) {
            rules[i].is_on = word[0] == '+';
            return true;
        }
    return false;
}

/* --- bugs that are planted in the brick ------------------------------------------------------- */

enum bug {
    NO_BUG,
    BUG_REPLAY,
    BUG_LOCK,
    BUG_FSYNC
};
static const char *const bug_names[] = { "", "replay", "lock", "fsync" };
static enum bug bug;
static struct fop_target healthy;
static uint64_t life_began_ns;

/* A write that was sent to the former brick and now comes again is answered, and left out. */
static int skip_replay(struct xlator *xl, struct call *call, const struct writev_args *in,
                       struct writev_reply *out)
{
    unsigned char record[RECORD_BYTES];
    uint64_t id;
    if (in->payload.bytes == RECORD_BYTES) {
        payload_copy_out(&in->payload, record);
        if (record_read(record, &id) && id && write_began_ns(id) < life_began_ns)
            return RECORD_BYTES;
    }
    return ((int (*)(struct xlator *, struct call *, const struct writev_args *,
                     struct writev_reply *))healthy.fn)(xl, call, in, out);
}

static int forget_lock(struct xlator *xl, struct call *call, const struct lk_args *in,
                       struct lk_reply *out)
{
    if (in->type != RANGE_UNLOCK && chance(4) == 0)
        return 0;
    return ((int (*)(struct xlator *, struct call *, const struct lk_args *,
                     struct lk_reply *))healthy.fn)(xl, call, in, out);
}

static int drop_fsync(struct xlator *xl, struct call *call, const struct fsync_args *in,
                      struct fsync_reply *out)
{
    if (chance(4) == 0)
        return 0;
    return ((int (*)(struct xlator *, struct call *, const struct fsync_args *,
                     struct fsync_reply *))healthy.fn)(xl, call, in, out);
}

static void plant(struct graph *graph)
{
    static const struct {
        enum fop op;
        void (*fn)(void);
    } places[] = {
        [BUG_REPLAY] = { FOP_WRITEV, (void (*)(void))skip_replay },
        [BUG_LOCK] = { FOP_LK, (void (*)(void))forget_lock },
        [BUG_FSYNC] = { FOP_FSYNC, (void (*)(void))drop_fsync },
    };
    struct xlator *brick = graph_find(graph, "brick");
    life_began_ns = env_now_ns();
    if (bug == NO_BUG)
        return;
    healthy = brick->target[places[bug].op];
    brick->target[places[bug].op].fn = places[bug].fn;
}

/* --- files that come, move and go: each belongs to one client --------------------------------- */

struct object {
    unsigned place;            /* of its contents, in the history */
    int names[STEPS];          /* where it was since its last sync, now last; -1: nowhere */
    unsigned count, sure_from; /* from there on it may be at each */
};
static struct object objects[OBJECTS];
static unsigned object_count, name_count;
static unsigned power_losses;

static void name_of(int number, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "n%d", number);
}

static bool object_is_sure(const struct object *object)
{
    return object->sure_from + 1 == object->count;
}

/* It may be at the new place from now on, and is there when `answered` follows. */
static void object_goes(struct object *object, int name)
{
    if (object->count == ARRAY_SIZE(object->names))
        wrong("a file moves too often");
    object->names[object->count++] = name;
}

static void object_is_there(struct object *object)
{
    object->sure_from = object->count - 1;
}

static void object_is_synced(struct object *object)
{
    object->names[0] = object->names[object->count - 1];
    object->count = 1;
    object->sure_from = 0;
}

/* --- clients ---------------------------------------------------------------------------------- */

static struct actor {
    unsigned host, steps;
    unsigned writer; /* it, and the files that it has open */
    bool is_done;
    const char *doing;
    uint64_t began_ns; /* what it is doing */
    struct mount mount;
    struct fd *registers[FILES], *appended[APPENDED], *locks[LOCKS];
    struct fd *others[FILES]; /* the registers' files once more: what only syncs them */
    bool has_bad_files;      /* some could not be opened again after a fault: it does it itself */
    int held;                /* lock; -1: none */
    struct fd *removed;      /* a file without a name */
    unsigned removed_before; /* so many power losses */
    unsigned objects[STEPS], object_count;
} actors[CLIENTS];

static struct {
    bool any, has_failed; /* any trouble; calls that were made to fail */
    bool had_long_cut;    /* a client was away for longer than its removed files wait */
    bool is_slow;
    uint64_t away_ns;     /* sum of all absences */
} trouble_so_far;

/* What a call may answer when it is not done, or nobody knows. */
static bool is_honest(int ret)
{
    static const int errors[] = { -EIO, -ENOSPC, -ENOMEM, -ENOLCK, -EBADFD, -ESTALE };
    for (unsigned i = 0; i < ARRAY_SIZE(errors) && trouble_so_far.has_failed; i++)
        if (ret == errors[i])
            return true;
    /* A client waits 20 s. After each power loss, it can need 5 s to notice and to reconnect. */
    const uint64_t away_ns = trouble_so_far.away_ns + MAX(power_losses, 1u) * 5 * NS_PER_S;
    bool has_reason = trouble_so_far.has_failed || away_ns >= 20 * NS_PER_S ||
                      (trouble_so_far.any && !rules[ANSWERS].is_on);
    return ret == -ENOTCONN && has_reason;
}

static void begin(struct actor *actor, const char *what)
{
    actor->doing = what;
    actor->began_ns = env_now_ns();
}

/* Whether the step was answered well. What it may say instead depends on what was done to it. */
static bool end(struct actor *actor, int ret)
{
    tell("%s: %s", actor->doing, ret < 0 ? strerror(-ret) : "done");
    if (ret >= 0)
        return true;
    if (!is_honest(ret))
        wrong("host %u cannot %s: %s after %.3f s", actor->host, actor->doing, strerror(-ret),
              (double)(env_now_ns() - actor->began_ns) / 1e9);
    actor->has_bad_files |= ret == -EBADFD;
    env_sleep(chance(100) * NS_PER_MS);
    return false;
}

/* The same for a sync or an append, which may say that a power loss took what it was about. */
static bool end_unless_told(struct actor *actor, int ret)
{
    if (ret != -EIO || !power_losses)
        return end(actor, ret);
    tell("%s: may be lost", actor->doing);
    return false;
}

/* The same for a file that a power loss may have taken away. */
static bool end_unless_lost(struct actor *actor, int ret)
{
    return power_losses == actor->removed_before ? end(actor, ret) : ret >= 0;
}

static void open_one(struct actor *actor, const char *letter, unsigned number, uint32_t flags,
                     struct fd **ret_fd)
{
    char name[NAME_BYTES];
    snprintf(name, sizeof(name), "%s%u", letter, number);
    do
        begin(actor, "open a file");
    while (!end(actor, mount_open(&actor->mount, name, flags, ret_fd)));
}

static void open_all(struct actor *actor)
{
    static unsigned writers;
    actor->writer = ++writers;
    for (unsigned i = 0; i < FILES; i++)
        open_one(actor, "r", i, O_RDWR, &actor->registers[i]);
    for (unsigned i = 0; i < FILES; i++)
        open_one(actor, "r", i, O_RDWR, &actor->others[i]);
    for (unsigned i = 0; i < APPENDED; i++)
        open_one(actor, "a", i, O_WRONLY | O_APPEND, &actor->appended[i]);
    for (unsigned i = 0; i < LOCKS; i++)
        open_one(actor, "l", i, O_RDWR, &actor->locks[i]);
}

/* Three in each file: two on one page, one on another. */
static uint64_t place_offset(unsigned place)
{
    static const uint64_t offsets[] = { 0, 64, 8192 };
    return offsets[place % 3];
}

static void step_write(struct actor *actor)
{
    unsigned char record[RECORD_BYTES];
    unsigned place = chance(PLACES);
    begin(actor, "write");
    uint64_t id = write_begin(place, actor->writer);
    tell("write %llu to place %u", (unsigned long long)id, place);
    record_make(id, record);
    int ret = mount_write(&actor->mount, actor->registers[place / 3], record, RECORD_BYTES,
                          place_offset(place));
    write_end(id, ret == RECORD_BYTES);
    (void)end(actor, ret);
}

static void read_record(struct actor *actor, struct fd *fd, unsigned place, uint64_t offset)
{
    unsigned char record[RECORD_BYTES] = { 0 };
    uint64_t id;
    begin(actor, "read");
    int ret = mount_read(&actor->mount, fd, record, RECORD_BYTES, offset);
    if (!end(actor, ret))
        return;
    if (!record_read(record, &id))
        wrong("place %u has what nobody wrote", place);
    tell("place %u has %llu", place, (unsigned long long)id);
    read_done(place, actor->began_ns, id);
}

static void step_read(struct actor *actor)
{
    unsigned place = chance(PLACES);
    read_record(actor, actor->registers[place / 3], place, place_offset(place));
}

static void note_sync(const struct actor *actor, unsigned first, unsigned last, int ret)
{
    if (ret >= 0)
        sync_done(first, last, actor->began_ns, rules[UNSYNCED].is_on ? actor->writer : 0);
    else
        sync_failed(first, last, actor->writer);
}

static void step_sync(struct actor *actor)
{
    unsigned file = chance(FILES + APPENDED), first = file * 3, last = file * 3 + 2;
    begin(actor, "sync");
    if (file >= FILES)
        first = last = PLACES + file - FILES;
    struct fd *fd = file >= FILES ? actor->appended[file - FILES]
                    : chance(2)   ? actor->registers[file] : actor->others[file];
    int ret = mount_fsync(&actor->mount, fd);
    note_sync(actor, first, last, ret);
    if (end_unless_told(actor, ret))
        tell("places %u to %u are synced", first, last);
}

static void step_append(struct actor *actor)
{
    unsigned char record[RECORD_BYTES];
    unsigned file = chance(APPENDED);
    begin(actor, "append");
    uint64_t id = write_begin(PLACES + file, actor->writer);
    tell("append %llu to file %u", (unsigned long long)id, file);
    record_make(id, record);
    int ret = mount_write(&actor->mount, actor->appended[file], record, RECORD_BYTES, 0);
    write_end(id, ret == RECORD_BYTES);
    (void)end_unless_told(actor, ret);
}

/* --- names ------------------------------------------------------------------------------------ */

static void sync_new(struct actor *actor, struct object *object, struct fd *fd)
{
    unsigned before = power_losses;
    begin(actor, "sync a new file");
    int ret = mount_fsync(&actor->mount, fd);
    if (power_losses != before || !end(actor, ret))
        return; /* the file may be gone */
    note_sync(actor, object->place, object->place, ret);
    object_is_synced(object);
}

static void step_create(struct actor *actor)
{
    unsigned before = power_losses;
    unsigned char record[RECORD_BYTES];
    char name[NAME_BYTES];
    struct fd *fd = NULL;
    unsigned index = object_count++;
    struct object *object = &objects[index];
    object->place = PLACES + APPENDED + index;
    object_goes(object, -1);
    object_goes(object, name_count);
    name_of((int)name_count++, name);
    begin(actor, "create");
    tell("create %s", name);
    if (!end(actor, mount_create(&actor->mount, name, O_RDWR | O_EXCL, &fd)))
        return;
    if (power_losses == before)
        object_is_there(object);
    actor->objects[actor->object_count++] = index;
    begin(actor, "write to a new file");
    uint64_t id = write_begin(object->place, actor->writer);
    record_make(id, record);
    int ret = mount_write(&actor->mount, fd, record, RECORD_BYTES, 0);
    write_end(id, ret == RECORD_BYTES);
    if (power_losses == before && end(actor, ret) && chance(2))
        sync_new(actor, object, fd);
    fd_unref(fd);
}

/* One of its files whose place is known, or NULL. */
static struct object *choose_object(struct actor *actor)
{
    if (!actor->object_count)
        return NULL;
    struct object *object = &objects[actor->objects[chance(actor->object_count)]];
    bool is_usable = object_is_sure(object) && object->names[object->count - 1] >= 0 &&
                     object->count < ARRAY_SIZE(object->names);
    return is_usable ? object : NULL;
}

static void step_move(struct actor *actor)
{
    struct object *object = choose_object(actor);
    char from[NAME_BYTES], to[NAME_BYTES];
    bool is_end = chance(3) == 0;
    unsigned before = power_losses;
    if (!object)
        return;
    name_of(object->names[object->count - 1], from);
    name_of((int)name_count, to);
    object_goes(object, is_end ? -1 : (int)name_count++);
    begin(actor, is_end ? "remove" : "rename");
    tell("%s %s to %s", actor->doing, from, is_end ? "nothing" : to);
    int ret = is_end ? mount_unlink(&actor->mount, from) : mount_rename(&actor->mount, from, to, 0);
    if (power_losses == before && end(actor, ret))
        object_is_there(object); /* else it may have gone back meanwhile */
}

static void step_sync_names(struct actor *actor)
{
    bool was_sure[STEPS];
    unsigned counts[STEPS];
    for (unsigned i = 0; i < actor->object_count; i++) {
        was_sure[i] = object_is_sure(&objects[actor->objects[i]]);
        counts[i] = objects[actor->objects[i]].count;
    }
    begin(actor, "sync the directory");
    if (!end_unless_told(actor, mount_sync_root(&actor->mount)))
        return;
    for (unsigned i = 0; i < actor->object_count; i++) {
        struct object *object = &objects[actor->objects[i]];
        if (was_sure[i] && object_is_sure(object) && object->count == counts[i])
            object_is_synced(object);
    }
}

/* --- a file that is open and removed ---------------------------------------------------------- */

static void step_remove_open(struct actor *actor)
{
    unsigned char record[RECORD_BYTES];
    char name[NAME_BYTES];
    struct fd *fd;
    name_of((int)name_count++, name);
    actor->removed_before = power_losses;
    begin(actor, "create a file to be removed");
    if (!end(actor, mount_create(&actor->mount, name, O_RDWR | O_EXCL, &fd)))
        return;
    record_make(0, record);
    begin(actor, "write to a file to be removed");
    bool is_good = end_unless_lost(actor, mount_write(&actor->mount, fd, record, RECORD_BYTES, 0));
    begin(actor, "remove an open file");
    is_good = is_good && end_unless_lost(actor, mount_unlink(&actor->mount, name));
    if (is_good)
        actor->removed = fd;
    else
        fd_unref(fd);
}

static void step_use_removed(struct actor *actor)
{
    unsigned char record[RECORD_BYTES] = { 0 };
    uint64_t id;
    if (!actor->removed) {
        step_remove_open(actor);
        return;
    }
    begin(actor, "read a removed file");
    int ret = mount_read(&actor->mount, actor->removed, record, RECORD_BYTES, 0);
    bool may_be_gone = trouble_so_far.had_long_cut ||
                       (trouble_so_far.any && !rules[UNLINKED].is_on);
    if (may_be_gone || power_losses != actor->removed_before)
        tell("%s: %d", actor->doing, ret);
    else if (end(actor, ret) && (ret != RECORD_BYTES || !record_read(record, &id)))
        wrong("a removed file has other contents than before");
    if (ret < 0 || chance(4) == 0)
        fd_unref(TAKE(actor->removed));
}

/* --- locks ------------------------------------------------------------------------------------ */

/* The client was told that its locks are gone, by EBADFD: it opens the file anew. */
static void lock_is_lost(struct actor *actor, unsigned lock)
{
    char name[NAME_BYTES];
    snprintf(name, sizeof(name), "%u", lock);
    tell("lock %u is lost", lock);
    /* that power was lost is found out by silence, and a slow cable takes what is left of the time
     * in which locks are kept for their owners */
    bool is_late = power_losses && trouble_so_far.is_slow;
    if (rules[KEPT].is_on && !is_late && !trouble_so_far.has_failed &&
        trouble_so_far.away_ns < NS_PER_S)
        wrong("host %u lost lock %u in a short absence", actor->host, lock);
    if (actor->held == (int)lock) {
        lock_given_up(lock, actor->host);
        actor->held = -1;
    }
    fd_unref(actor->locks[lock]);
    actor->locks[lock] = NULL;
    open_one(actor, "l", lock, O_RDWR, &actor->locks[lock]);
}

static void step_lock(struct actor *actor)
{
    unsigned lock = chance(LOCKS);
    uint32_t how = chance(2) ? LOCK_TRY : LOCK_WAIT;
    begin(actor, how == LOCK_TRY ? "try a lock" : "wait for a lock");
    tell("%s: %u", actor->doing, lock);
    int ret = mount_lock(&actor->mount, actor->locks[lock], how, false);
    if (ret == -EAGAIN && how == LOCK_TRY)
        return;
    if ((ret == -EBADFD && trouble_so_far.any) || !end(actor, ret)) {
        lock_is_lost(actor, lock); /* or nobody knows: who closes the file has none */
        return;
    }
    lock_granted(lock, actor->host);
    actor->held = (int)lock;
}

static void step_unlock(struct actor *actor)
{
    unsigned lock = (unsigned)actor->held;
    begin(actor, "unlock");
    lock_given_up(lock, actor->host);
    actor->held = -1;
    int ret = mount_lock(&actor->mount, actor->locks[lock], LOCK_TRY, true);
    if ((ret == -EBADFD && trouble_so_far.any) || !end(actor, ret))
        lock_is_lost(actor, lock); /* closing the file is the other way */
}

static void step_use_lock(struct actor *actor)
{
    unsigned lock = (unsigned)actor->held;
    char byte;
    begin(actor, "read under a lock");
    int ret = mount_read(&actor->mount, actor->locks[lock], &byte, 1, 0);
    if (ret == -EBADFD && trouble_so_far.any)
        lock_is_lost(actor, lock);
    else if (end(actor, ret))
        lock_used(lock, actor->host, actor->began_ns);
}

static void step_locks(struct actor *actor)
{
    if (!rules[LOCKING].is_on)
        return;
    if (actor->held < 0)
        step_lock(actor);
    else if (chance(3) == 0)
        step_unlock(actor);
    else
        step_use_lock(actor);
}

/* --- a client's life -------------------------------------------------------------------------- */

static void (*const steps[])(struct actor *actor) = {
    step_write,      step_write,  step_write,  step_read,   step_read,  step_read,
    step_sync,       step_append, step_append, step_create, step_move,  step_move,
    step_sync_names, step_locks,  step_locks,  step_locks,  step_locks, step_use_removed,
};

static void open_anew(struct actor *actor)
{
    struct fd *old[2 * FILES + APPENDED + LOCKS];
    unsigned count = 0;
    for (unsigned i = 0; i < FILES; i++)
        old[count++] = TAKE(actor->registers[i]);
    for (unsigned i = 0; i < FILES; i++)
        old[count++] = TAKE(actor->others[i]);
    for (unsigned i = 0; i < APPENDED; i++)
        old[count++] = TAKE(actor->appended[i]);
    for (unsigned i = 0; i < LOCKS; i++)
        old[count++] = TAKE(actor->locks[i]);
    if (actor->held >= 0)
        lock_given_up((unsigned)actor->held, actor->host);
    actor->held = -1;
    while (count > 0)
        fd_unref(old[--count]);
    actor->has_bad_files = false;
    open_all(actor);
}

static void actor_main(void *arg)
{
    struct actor *actor = arg;
    begin(actor, "connect");
    mount_begin(&actor->mount, (int32_t)actor->host);
    open_all(actor);
    for (; actor->steps; actor->steps--) {
        steps[chance(ARRAY_SIZE(steps))](actor);
        if (actor->has_bad_files)
            open_anew(actor);
        env_sleep(chance(3000) * NS_PER_US);
    }
    while (actor->held >= 0)
        step_unlock(actor);
    actor->doing = "nothing";
    actor->is_done = true;
}

static void actor_start(struct actor *actor)
{
    actor->held = -1;
    actor->removed = NULL;
    actor->has_bad_files = false;
    if (sim_start(actor->host, "client", actor_main, actor) < 0)
        wrong("no fiber for a client");
}

/* --- what is done to them --------------------------------------------------------------------- */

/* Mostly too short to be noticed, sometimes too long for anybody's patience. */
static uint64_t absence_ns(void)
{
    uint32_t length = chance(10);
    uint64_t ns = chance(length < 6 ? 900 : length < 9 ? 8000 : 60000) * NS_PER_MS;
    trouble_so_far.away_ns += ns;
    return ns;
}

static void brick_dies(bool is_power_loss)
{
    sim_die_at(BRICK, 1 + chance(200), is_power_loss);
    for (int i = 0; i < 30 && sim_is_alive(BRICK); i++)
        env_sleep(NS_PER_MS);
    if (sim_is_alive(BRICK))
        (is_power_loss ? sim_power_loss : sim_kill)(BRICK);
    tell("the brick %s", is_power_loss ? "lost power" : "was killed");
    if (!is_power_loss)
        return;
    power_lost();
    power_losses++;
    for (unsigned i = 0; i < object_count; i++)
        objects[i].sure_from = 0;
}

static void brick_returns(void)
{
    if (brick_start() < 0 && brick_start() < 0) /* the first time it may be killed */
        wrong("the brick does not start again");
    sim_die_at(BRICK, 0, false);
    if (!sim_is_alive(BRICK) && brick_start() < 0) /* it served, for a moment */
        wrong("the brick does not start once more");
}

static void trouble_brick(bool is_power_loss)
{
    brick_dies(is_power_loss);
    env_sleep(absence_ns());
    if (chance(4) == 0)
        sim_die_at(BRICK, 1 + chance(300), false); /* a start makes so many calls */
    brick_returns();
}

static void trouble_client(void)
{
    struct actor *actor = &actors[chance(CLIENTS)];
    if (actor->is_done)
        return;
    tell("host %u is killed", actor->host);
    sim_kill(actor->host);
    for (unsigned lock = 0; lock < LOCKS; lock++)
        lock_given_up(lock, actor->host);
    env_sleep(absence_ns());
    actor_start(actor);
}

static void trouble_cable(void)
{
    unsigned host = actors[chance(CLIENTS)].host, which = 1 + chance(3);
    tell("host %u is cut off (%u)", host, which);
    if (which & 1)
        sim_cut(host, BRICK);
    if (which & 2)
        sim_cut(BRICK, host);
    uint64_t ns = absence_ns();
    trouble_so_far.had_long_cut |= ns >= (which == 2 ? DEAF_S : GONE_S) * NS_PER_S;
    env_sleep(ns);
    sim_mend(host, BRICK);
    sim_mend(BRICK, host);
    tell("host %u is back", host);
}

/* The nth call fails, or all from there on for a while. */
static void trouble_calls(unsigned host, unsigned kinds)
{
    bool ever_after = chance(2);
    trouble_so_far.has_failed = true;
    tell("calls of host %u fail%s (%u)", host, ever_after ? " for a while" : "", kinds);
    sim_fail_at(host, kinds, 1 + chance(host == BRICK ? 200 : 50), ever_after);
    env_sleep(chance(ever_after ? 2000 : 50) * NS_PER_MS);
    tell("%llu calls failed", (unsigned long long)sim_faults());
    sim_fail_at(host, 0, 0, false);
}

static void trouble_slow(void)
{
    trouble_so_far.is_slow = true;
    sim_slow(actors[chance(CLIENTS)].host, BRICK, chance(50) * NS_PER_MS, chance(20));
}

static void trouble(void)
{
    enum rule which = chance(ANSWERS);
    env_sleep(chance(60) * NS_PER_MS);
    for (unsigned tries = 0; !rules[which].is_on; which = (which + 1) % ANSWERS)
        if (tries++ == ANSWERS)
            return;
    trouble_so_far.any = true;
    if (which == KILL || which == POWER)
        trouble_brick(which == POWER);
    else if (which == LEAVE)
        trouble_client();
    else if (which == CUT)
        trouble_cable();
    else if (which == STARVE)
        trouble_calls(BRICK, SIM_FAIL_MEMORY);
    else if (which == FAIL && chance(3))
        trouble_calls(BRICK, chance(2) ? SIM_FAIL_FILES : SIM_FAIL_NETWORK);
    else if (which == FAIL)
        trouble_calls(actors[chance(CLIENTS)].host, SIM_FAIL_ALL);
    else
        trouble_slow();
}

/* --- beginning and end ------------------------------------------------------------------------ */

static bool visitor_is_done;

static void visitor_makes(void *arg)
{
    static const struct {
        const char *letter;
        unsigned count;
    } kinds[] = { { "r", FILES }, { "a", APPENDED }, { "l", LOCKS } };
    struct mount *mount = arg;
    char name[NAME_BYTES];
    mount_begin(mount, VISITOR);
    for (unsigned kind = 0; kind < ARRAY_SIZE(kinds); kind++)
        for (unsigned i = 0; i < kinds[kind].count; i++) {
            struct fd *fd;
            snprintf(name, sizeof(name), "%s%u", kinds[kind].letter, i);
            int ret = mount_create(mount, name, O_RDWR | O_EXCL, &fd);
            if (ret < 0)
                wrong("cannot make %s: %s", name, strerror(-ret));
            fd_unref(fd);
        }
    visitor_is_done = true;
}

static void check_objects(struct actor *visitor)
{
    struct iatt stat;
    for (unsigned i = 0; i < object_count; i++) {
        const struct object *object = &objects[i];
        char name[NAME_BYTES], last[NAME_BYTES];
        unsigned found = 0;
        bool may_be_gone = false;
        for (unsigned at = object->sure_from; at < object->count; at++) {
            may_be_gone |= object->names[at] < 0;
            if (object->names[at] < 0)
                continue;
            name_of(object->names[at], name);
            int ret = mount_lookup(&visitor->mount, name, &stat);
            if (ret < 0 && ret != -ENOENT)
                wrong("cannot look up %s: %s", name, strerror(-ret));
            if (ret >= 0 && found++ > 0)
                wrong("a file is both at %s and at %s", last, name);
            if (ret >= 0)
                memcpy(last, name, sizeof(last));
        }
        if (!found && !may_be_gone)
            wrong("file %s is gone", name);
        if (!found)
            continue;
        struct fd *fd;
        int ret = mount_open(&visitor->mount, last, O_RDONLY, &fd);
        if (ret < 0)
            wrong("cannot open %s: %s", last, strerror(-ret));
        read_record(visitor, fd, object->place, 0);
        fd_unref(fd);
    }
}

static void check_appended(struct actor *visitor)
{
    static unsigned char bytes[APPENDED_BYTES_MAX];
    for (unsigned i = 0; i < APPENDED; i++) {
        char name[NAME_BYTES];
        struct fd *fd;
        snprintf(name, sizeof(name), "a%u", i);
        int ret = mount_open(&visitor->mount, name, O_RDONLY, &fd);
        if (ret >= 0)
            ret = mount_read(&visitor->mount, fd, bytes, sizeof(bytes), 0);
        if (ret < 0)
            wrong("cannot read %s: %s", name, strerror(-ret));
        appended_check(i, bytes, (uint64_t)ret, rules[REPEATED].is_on);
        fd_unref(fd);
    }
}

/* Nobody is left: each lock can be had, when the brick has given up those who were killed. */
static void check_locks(struct actor *visitor)
{
    uint64_t until_ns = env_now_ns() + FREE_S * NS_PER_S;
    for (unsigned i = 0; i < LOCKS; i++) {
        int ret;
        while ((ret = mount_lock(&visitor->mount, visitor->locks[i], LOCK_TRY, false)) == -EAGAIN &&
               env_now_ns() < until_ns)
            env_sleep(100 * NS_PER_MS);
        if (ret < 0)
            wrong("lock %u is free, and cannot be had: %s", i, strerror(-ret));
    }
}

static void visitor_looks(void *arg)
{
    struct actor *visitor = arg;
    mount_begin(&visitor->mount, VISITOR);
    open_all(visitor);
    for (unsigned place = 0; place < PLACES; place++)
        read_record(visitor, visitor->registers[place / 3], place, place_offset(place));
    check_appended(visitor);
    check_objects(visitor);
    check_locks(visitor);
    visitor_is_done = true;
}

static void visit(fiber_fn *fn, void *arg)
{
    visitor_is_done = false;
    if (sim_start(VISITOR, "visitor", fn, arg) < 0)
        wrong("no fiber for the visitor");
    for (uint64_t until_ns = env_now_ns() + PATIENCE_S * NS_PER_S; !visitor_is_done;) {
        env_sleep(NS_PER_MS);
        if (env_now_ns() > until_ns)
            wrong("the visitor hangs");
    }
    sim_kill(VISITOR);
}

static void await_clients(void)
{
    uint64_t until_ns = env_now_ns() + PATIENCE_S * NS_PER_S;
    for (unsigned i = 0; i < CLIENTS; i++)
        while (!actors[i].is_done) {
            env_sleep(NS_PER_MS);
            if (env_now_ns() > until_ns)
                wrong("host %u hangs: it is to %s since %.6f s", actors[i].host, actors[i].doing,
                      (double)actors[i].began_ns / 1e9);
        }
}

static void story(void)
{
    static struct actor visitor = { .host = VISITOR, .held = -1 };
    static struct mount mount;
    brick_prepare = plant;
    if (brick_start() < 0)
        wrong("the brick does not start");
    visit(visitor_makes, &mount);
    sim_disk_sync(BRICK);
    for (unsigned i = 0; i < CLIENTS; i++) {
        actors[i] = (struct actor){ .host = CLIENT + i, .steps = STEPS };
        actor_start(&actors[i]);
    }
    for (unsigned faults = 1 + chance(FAULTS_MAX); faults > 0; faults--)
        trouble();
    await_clients();
    if (rules[POWER].is_on && chance(2))
        trouble_brick(true);
    visit(visitor_looks, &visitor);
}

/* Now and then a seed is run twice: what it does must be its own. */
static bool run(uint64_t seed)
{
    if (seed_run(seed, story) != 0)
        return false;
    uint64_t digest = seed_digest();
    if (seed % TWICE != 0)
        return true;
    const int status = seed_run(seed, story);
    const uint64_t second = seed_digest();
    if (status == 0 && second == digest)
        return true;
    (void)seed_run(seed, story); /* shows whether the previous seed had left something */
    printf("seed %llu: differs when it is run again: status %d, digests %llx %llx %llx\n",
           (unsigned long long)seed, status, (unsigned long long)digest, (unsigned long long)second,
           (unsigned long long)seed_digest());
    return false;
}

/* A planted bug is found by a seed that fails with it, and not without. */
static bool finds(uint64_t seed)
{
    enum bug planted = bug;
    if (run(seed))
        return false;
    bug = NO_BUG;
    bool passes = run(seed);
    bug = planted;
    return passes;
}

static int help(void)
{
    for (unsigned i = 0; i < RULES; i++)
        printf("%c%-9s %s\n", rules[i].is_on ? '+' : '-', rules[i].name, rules[i].help);
    return 0;
}

int main(int argc, char **argv)
{
    uint64_t numbers[2] = { 1, 1 }, failed = 0;
    unsigned count = 0;
    if (argc > 1 && strcmp(argv[1], "help") == 0)
        return help();
    for (int i = 1; i < argc; i++) {
        unsigned found = 0;
        for (unsigned b = BUG_REPLAY; b < ARRAY_SIZE(bug_names); b++)
            if (strcmp(argv[i], bug_names[b]) == 0)
                bug = found = b;
        if (!found && !rule_set(argv[i]) && count < 2)
            numbers[count++] = strtoull(argv[i], NULL, 10);
    }
    world_is_loud = count < 2;
    if (rules[STRICT].is_on)
        mount_options = " option strict-locks on\n";
    world_open();
    world_prepare();
    uint64_t seed = numbers[0], end = numbers[0] + numbers[1];
    if (bug) { /* one is enough, and none is a failure */
        while (seed < end && !finds(seed))
            seed++;
        failed = seed == end;
        numbers[1] = 1;
    }
    for (; !bug && seed < end; seed++)
        failed += !run(seed);
    world_close();
    printf("%llu passed, %llu failed\n", (unsigned long long)(numbers[1] - failed),
           (unsigned long long)failed);
    return failed ? 1 : 0;
}
