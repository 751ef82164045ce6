/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The journal is a file of slots, mortar/appends, written without a sync: what a process wrote is
 * there for the next one, however the first ended. After a reboot, or once the disk was mounted
 * again, it says nothing.
 *
 *   begun   where the append starts, how long it is; written before the first byte of data
 *   done    what it was answered; written before anybody else may change the file
 *   free    (zero) never used, or nothing was written
 *
 * The next process finds for a begun append: all of it in the file: done. A part: cut off, since
 * nobody was told of it. Nothing: forgotten. The file's size alone tells, for its content lock is
 * held while a slot says "begun" (CHANGES_ALONE), and nobody else has served the brick meanwhile.
 * The seal stands for that: a second name of the journal in unlink/. A genuine brick removes it as
 * it starts (within 50 ms, as measured); our own does when it serves beside another, or when a slot
 * cannot be written. */
#include "xlators/storage/posix/appends.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/file.h>

#include "brick/mount_id.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/leases/lease_journal.h"
#include "xlators/storage/posix/unlinked.h"

enum {
    SLOTS = 8192,           /* the first is the header; 512 KiB in all */
    CLIENT_SLOTS_MAX = 1024, /* then a client's own oldest go */
    CHAINS = 1024,
    LOCK_WAIT_MS = 1000,    /* a process that was killed may take a moment to be gone */
    LOCK_STEP_MS = 20,
};

enum state { FREE, BEGUN, DONE };

struct record { /* in host order: it never leaves the host */
    gfid_t client, gfid;
    uint64_t number, offset;
    int32_t bytes;          /* begun: its length; done: its answer */
    uint32_t state;
    uint8_t unused[8];
};

struct header {
    char magic[16];
    gfid_t boot;            /* of the kernel in whose memory the journal may still be */
    uint64_t device, inode; /* the journal's own: a copied brick has none */
    uint64_t superblock;    /* 0 before release 0.5 */
    uint8_t unused[8];
};
static_assert(sizeof(struct record) == 64 && sizeof(struct header) == 64, "one slot each");

static const char journal[] = APPENDS_FILE;
static const char magic[16] __attribute__((nonstring)) = "mortar appends 1";

struct appends {
    int lock_fd;            /* the journal, locked by whoever serves the brick; -1 */
    _Atomic bool is_kept;   /* the journal is in use */
    _Atomic bool is_wrong;  /* it says what is not so: see appends_sound */

    pthread_mutex_t sealing; /* over its beginning and end; on workers only */
    _Atomic int fd;         /* the journal for writing, while there are appends; -1 */

    pthread_mutex_t mutex;  /* over what follows, for a few lines; a begun slot is its append's */
    uint32_t writers;
    bool was_used;          /* since the latest appends_rest */
    uint32_t free, fresh;   /* slots that were used; the first that never was */
    uint32_t hand;          /* see take_locked */
    uint32_t chain[CHAINS], next[SLOTS]; /* by client; 0 ends a chain */
    struct record record[SLOTS];
};

int append_id_get(const struct dict *xdata, struct append_id *ret_id)
{
    const struct dict_value *value = xdata ? dict_get(xdata, "mortar.append") : NULL;
    struct append_id id;

    if (!value)
        return 0;
    if (value->bytes != sizeof(id) || !value->data)
        return -EINVAL;
    memcpy(&id, value->data, sizeof(id));
    *ret_id = (struct append_id){ id.client, be64toh(id.number), be64toh(id.floor) };
    return 1;
}

/* --- the journal's file ----------------------------------------------------------------------- */
static int write_at(int fd, const void *bytes, size_t count, uint64_t offset)
{
    struct iovec iov = { (void *)(uintptr_t)bytes, count };
    ssize_t ret = env_pwritev(fd, &iov, 1, offset, 0);
    if (ret < 0)
        return (int)ret;
    return (size_t)ret == count ? 0 : -ENOSPC;
}

static int write_slot(struct appends *appends, uint32_t slot, const struct record *record)
{
    return write_at(appends->fd, record, sizeof(*record), slot * sizeof(*record));
}

static int store(struct appends *appends, uint32_t slot, const struct record *record)
{
    return appends->is_kept ? write_slot(appends, slot, record) : 0;
}

/* An idle brick has nothing open for writing: its file system may be made read-only. */
static int open_writer(struct posix *posix)
{
    struct appends *appends = posix->appends;
    AUTO_FD fd = env_openat(posix->mortar_fd, journal, O_WRONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0)
        return fd;
    HOLD(&appends->mutex);
    appends->was_used = true;
    if (appends->fd < 0) /* else another was faster */
        appends->fd = TAKE_FD(fd);
    return 0;
}

static int writer_begin(struct posix *posix)
{
    struct appends *appends = posix->appends;
    {
        HOLD(&appends->mutex);
        appends->was_used = true;
        appends->writers++;
    }
    int ret = appends->fd < 0 && appends->is_kept ? open_writer(posix) : 0;
    if (ret < 0) {
        HOLD(&appends->mutex);
        appends->writers--;
    }
    return ret;
}

static void close_idle_writer(struct appends *appends)
{
    AUTO_FD idle = -1;

    HOLD(&appends->mutex);
    if (appends->writers == 0 && !appends->was_used) {
        idle = appends->fd;
        appends->fd = -1;
    }
    appends->was_used = false;
}

static int break_seal(struct posix *posix)
{
    int ret = env_unlinkat(posix->unlink_fd, APPENDS_SEAL, 0);
    return ret == -ENOENT ? 0 : ret;
}

static int header_now(int fd, struct header *ret_header, nlink_t *ret_links)
{
    struct stat st;

    *ret_header = (struct header){};
    memcpy(ret_header->magic, magic, sizeof(magic));
    int ret = boot_id_get(&ret_header->boot);
    if (ret == 0)
        ret = env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    ret_header->device = st.st_dev;
    ret_header->inode = st.st_ino;
    *ret_links = st.st_nlink;
    return 0;
}

/* An empty journal. Its seal comes last: without it nothing that is in it counts. */
static int renew(struct posix *posix, const struct header *header)
{
    int fd = posix->appends->fd;

    int ret = break_seal(posix);
    if (ret == 0)
        ret = env_ftruncate(fd, 0);
    if (ret == 0)
        ret = env_ftruncate(fd, SLOTS * sizeof(struct record));
    if (ret < 0)
        return ret;
    /* so that an append is not refused for want of the journal's room; where that is not granted it
     * may be */
    best_effort(env_fallocate(fd, 0, 0, SLOTS * sizeof(struct record)));
    ret = write_at(fd, header, sizeof(*header), 0);
    return ret < 0 ? ret : env_linkat(posix->mortar_fd, journal, posix->unlink_fd, APPENDS_SEAL, 0);
}

/* --- after the end of the former process ------------------------------------------------------ */
static int open_file(struct posix *posix, const gfid_t *gfid)
{
    enum { FLAGS = O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC };
    char path[HANDLE_PATH_SIZE], text[UUID_TEXT_SIZE];

    handle_path(gfid, path);
    int fd = env_openat(posix->handle_fd, path, FLAGS, 0);
    return fd == -ENOENT ? env_openat(posix->unlink_fd, gfid_format(gfid, text), FLAGS, 0) : fd;
}

/* What became of a begun append; a part of it is taken back. */
static enum state judge(struct posix *posix, struct record *record)
{
    struct stat st;

    AUTO_FD fd = open_file(posix, &record->gfid);
    if (fd < 0 || env_fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) ||
        (uint64_t)st.st_size <= record->offset)
        return FREE;
    if (lease_journal_has_writer(posix, &record->gfid)) {
        record->bytes = -EIO; /* the growth may be a lease holder's: neither confirm nor cut it */
        return DONE;
    }
    if ((uint64_t)st.st_size >= record->offset + (uint64_t)record->bytes)
        return DONE;
    int ret = env_ftruncate(fd, record->offset);
    if (ret < 0) {
        char text[UUID_TEXT_SIZE];
        log_warn(posix->xl, ret, "gfid %s keeps the first %llu bytes of an interrupted append",
                 gfid_format(&record->gfid, text),
                 (unsigned long long)((uint64_t)st.st_size - record->offset));
    }
    return FREE;
}

static uint32_t *chain_of(struct appends *appends, const gfid_t *client)
{
    return &appends->chain[(client->bytes[0] << 8 | client->bytes[1]) % CHAINS];
}

static void chain_add(struct appends *appends, uint32_t slot)
{
    uint32_t *chain = chain_of(appends, &appends->record[slot].client);
    appends->next[slot] = *chain;
    *chain = slot;
}

static int load(struct posix *posix)
{
    struct appends *appends = posix->appends;
    struct iovec iov = { appends->record, sizeof(appends->record) };

    int failed = 0;
    ssize_t got = env_preadv(appends->lock_fd, &iov, 1, 0);
    if (got < 0)
        return (int)got;
    appends->fresh = SLOTS;
    for (uint32_t slot = SLOTS - 1; slot > 0; slot--) {
        struct record *record = &appends->record[slot];
        if (record->state == BEGUN) {
            record->state = judge(posix, record);
            int ret = write_slot(appends, slot, record);
            failed = failed ? failed : ret; /* the others are settled and listed all the same */
        }
        if (record->state == DONE) {
            chain_add(appends, slot);
        } else {
            appends->next[slot] = appends->free;
            appends->free = slot;
        }
    }
    return failed;
}

/* --- start and end ---------------------------------------------------------------------------- */
static int lock_journal(int fd)
{
    for (int waited_ms = 0;; waited_ms += LOCK_STEP_MS) {
        int ret = env_flock(fd, LOCK_EX | LOCK_NB);
        if (ret != -EAGAIN || waited_ms >= LOCK_WAIT_MS)
            return ret;
        env_sleep(LOCK_STEP_MS * NS_PER_MS);
    }
}

static int open_journal(struct posix *posix)
{
    struct appends *appends = posix->appends;
    struct header now, then = {};
    struct iovec iov = { &then, sizeof(then) };
    nlink_t links = 0;

    int ret = header_now(appends->lock_fd, &now, &links);
    if (ret == 0)
        ret = open_writer(posix);
    if (ret < 0)
        return ret;
    now.superblock = brick_superblock_id(posix->mortar_fd);
    if (links != 2 || env_preadv(appends->lock_fd, &iov, 1, 0) != sizeof(then))
        return renew(posix, &now);
    const bool is_older = then.superblock == 0;
    if (is_older)
        then.superblock = now.superblock;
    if (memcmp(&now, &then, sizeof(now)) != 0)
        return renew(posix, &now);
    return load(posix) ?: is_older ? write_at(appends->fd, &now, sizeof(now), 0) : 0;
}

/* With the journal, or the reason why not; then it must not be believed, either. */
static void begin(struct posix *posix, int ret)
{
    struct appends *appends = posix->appends;

    posix->is_sole = ret != -EAGAIN;
    appends->is_wrong = ret < 0;
    appends->is_kept = ret == 0;
    if (!posix->is_sole)
        log_info(posix->xl, ret,
                 "brick directory %s has another translator in this process, which keeps the "
                 "append journal until it is removed", posix->directory);
    else if (ret < 0)
        log_warn(posix->xl, ret, "%s/" HANDLE_DIR "/mortar/appends cannot be used: an append that "
                                                  "is interrupted by this process's exit may be "
                                                  "applied twice", posix->root_path);
}

int appends_open(struct posix *posix)
{
    struct appends *appends = calloc(1, sizeof(*appends));
    if (!appends)
        return -ENOMEM;
    posix->appends = appends;
    pthread_mutex_init(&appends->mutex, NULL);
    pthread_mutex_init(&appends->sealing, NULL);
    appends->fd = -1;
    appends->fresh = 1;
    appends->lock_fd = env_openat(posix->mortar_fd, journal,
                                  O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    int ret = appends->lock_fd < 0 ? appends->lock_fd : lock_journal(appends->lock_fd);
    begin(posix, ret < 0 ? ret : open_journal(posix));
    return 0;
}

void appends_close(struct posix *posix)
{
    struct appends *appends = posix->appends;

    if (!appends)
        return;
    if (appends->fd >= 0)
        env_close(appends->fd);
    if (appends->lock_fd >= 0)
        env_close(appends->lock_fd);
    pthread_mutex_destroy(&appends->sealing);
    pthread_mutex_destroy(&appends->mutex);
    free(appends);
    posix->appends = NULL;
}

/* The other one may be gone: as a rule a translator of this process that we have replaced. */
static void try_alone(struct posix *posix)
{
    struct appends *appends = posix->appends;
    struct header now;
    nlink_t links;

    if (env_flock(appends->lock_fd, LOCK_EX | LOCK_NB) < 0)
        return;
    pthread_mutex_lock(&appends->sealing);
    int ret = header_now(appends->lock_fd, &now, &links);
    if (ret == 0)
        ret = open_writer(posix);
    begin(posix, ret < 0 ? ret : renew(posix, &now));
    pthread_mutex_unlock(&appends->sealing);
    unlinked_note_use(posix); /* the other one has noted that it ended */
    log_info(posix->xl, 0, "brick directory %s has one translator again", posix->directory);
}

void appends_rest(struct posix *posix)
{
    if (!posix->is_sole)
        try_alone(posix);
    close_idle_writer(posix->appends);
}

struct give_up {
    struct posix *posix;
    int ret;
};

static void give_up_hop(void *arg)
{
    struct give_up *give_up = arg;
    struct appends *appends = give_up->posix->appends;

    pthread_mutex_lock(&appends->sealing);
    if (appends->is_wrong) /* else another was faster */
        give_up->ret = break_seal(give_up->posix);
    if (give_up->ret == 0 && appends->is_wrong) {
        appends->is_kept = false;
        appends->is_wrong = !give_up->posix->is_sole; /* the other one may start, and seal, again */
    }
    pthread_mutex_unlock(&appends->sealing);
}

int appends_sound(struct posix *posix)
{
    struct give_up give_up = { .posix = posix };

    if (posix->appends->is_wrong)
        hop(pool_default(), give_up_hop, &give_up);
    return give_up.ret;
}

/* --- appends ---------------------------------------------------------------------------------- */
static void free_locked(struct appends *appends, uint32_t *link)
{
    uint32_t slot = *link;

    *link = appends->next[slot];
    appends->record[slot] = (struct record){};
    appends->next[slot] = appends->free;
    appends->free = slot;
}

static uint32_t *link_to_locked(struct appends *appends, uint32_t slot)
{
    uint32_t *link = chain_of(appends, &appends->record[slot].client);
    while (*link != slot)
        link = &appends->next[*link];
    return link;
}

/* When all are taken the hand goes round, and the next one that is done is forgotten: that was long
 * ago. 0: all are begun. */
static uint32_t take_locked(struct appends *appends)
{
    if (!appends->free && appends->fresh < SLOTS)
        return appends->fresh++;
    for (uint32_t tries = 1; !appends->free && tries < SLOTS; tries++) {
        appends->hand = appends->hand % (SLOTS - 1) + 1;
        if (appends->record[appends->hand].state == DONE)
            free_locked(appends, link_to_locked(appends, appends->hand));
    }
    uint32_t slot = appends->free;
    if (slot)
        appends->free = appends->next[slot];
    return slot;
}

bool appends_find(struct posix *posix, const struct append_id *id, const gfid_t *gfid,
                  int *ret_answer)
{
    struct appends *appends = posix->appends;
    unsigned own = 0;

    HOLD(&appends->mutex);
    for (uint32_t *link = chain_of(appends, &id->client); *link;) {
        struct record *record = &appends->record[*link];
        bool is_own = gfid_equal(&record->client, &id->client);
        if (is_own && record->number == id->number) {
            bool is_same = record->state == DONE && gfid_equal(&record->gfid, gfid);
            *ret_answer = is_same ? record->bytes : -EINVAL; /* one number for two files */
            return true;
        }
        if (is_own && record->state == DONE &&
            (record->number < id->floor || ++own > CLIENT_SLOTS_MAX))
            free_locked(appends, link);
        else
            link = &appends->next[*link];
    }
    return false;
}

int appends_begin(struct posix *posix, const struct append_id *id, const gfid_t *gfid,
                  uint64_t offset, uint32_t bytes, uint32_t *ret_slot)
{
    struct appends *appends = posix->appends;
    struct record begun = {
        .client = id->client, .gfid = *gfid, .number = id->number, .offset = offset,
        .bytes = (int32_t)bytes, .state = BEGUN,
    };
    int ret = writer_begin(posix);
    if (ret < 0)
        return ret;
    {
        HOLD(&appends->mutex);
        *ret_slot = take_locked(appends);
        if (*ret_slot) {
            appends->record[*ret_slot] = begun;
            chain_add(appends, *ret_slot);
        }
    }
    ret = *ret_slot ? store(appends, *ret_slot, &begun) : -ENOMEM;
    if (ret == 0)
        return 0;
    HOLD(&appends->mutex);
    appends->writers--;
    if (*ret_slot)
        free_locked(appends, link_to_locked(appends, *ret_slot));
    return ret;
}

void appends_end(struct posix *posix, uint32_t slot, int answer, bool has_grown)
{
    struct appends *appends = posix->appends;
    struct record ended = appends->record[slot];

    ended.bytes = answer;
    ended.state = has_grown ? DONE : FREE;
    int ret = store(appends, slot, &ended);
    if (ret < 0)
        appends->is_wrong = true;
    HOLD(&appends->mutex); /* only now may the slot be another's */
    appends->writers--;
    appends->record[slot] = ended;
    if (!has_grown)
        free_locked(appends, link_to_locked(appends, slot));
}
