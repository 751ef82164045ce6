/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/leases/lend.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env_local.h"
#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/leases/lease_journal.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/ranges/regions.h"
#include "xlators/storage/posix/snapshot/capture.h"

#define REAP_INTERVAL_NS (100 * NS_PER_MS)

struct loan {
    struct lease_entry entry;
    struct node *node;
    uint32_t slot; /* in the journal; also selects the locked byte */
    struct lease_record record;
    struct loan *next;
};

struct loans {                       /* under posix->mutex */
    struct loan *list;               /* without those that the reaper is looking at */
    uint64_t used[LEASE_SLOTS / 64]; /* a bit for each slot */
    bool has_reaper;
};

/* --- loans ------------------------------------------------------------------------------------ */

static int slot_reserve(struct posix *posix)
{
    uint64_t *used = posix->loans->used;

    HOLD(&posix->mutex);
    for (int word = 0; word < LEASE_SLOTS / 64; word++) {
        if (~used[word]) {
            int bit = __builtin_ctzll(~used[word]);
            used[word] |= 1ULL << bit;
            return word * 64 + bit;
        }
    }
    return -ENOLCK;
}

static void slot_release(struct posix *posix, uint32_t slot)
{
    HOLD(&posix->mutex);
    posix->loans->used[slot / 64] &= ~(1ULL << slot % 64);
}

static void loan_push(struct posix *posix, struct loan *loan)
{
    HOLD(&posix->mutex);
    loan->next = posix->loans->list;
    posix->loans->list = loan;
}

static struct loan *loans_take(struct posix *posix)
{
    HOLD(&posix->mutex);
    return TAKE(posix->loans->list);
}

static int loan_add(struct posix *posix, const struct lease_entry *entry, uint32_t slot,
                    const struct lease_record *record)
{
    const struct lease_time backing_mtime = record->backing_mtime;
    struct node *node = node_get(posix, entry->inode);
    struct loan *loan = node ? malloc(sizeof(*loan)) : NULL;

    if (!loan)
        return -ENOMEM;
    *loan = (struct loan){ .entry = *entry, .node = node, .slot = slot, .record = *record };
    inode_ref(entry->inode);
    if (entry->rights & BYPASS_WRITE) {
        HOLD(&node->mutex);
        if (node->write_leases++ == 0)
            node->backing_mtime = (struct iatt_time){ backing_mtime.sec,
                                                      (uint32_t)backing_mtime.nsec };
    }
    if (entry->rights & BYPASS_WRITE)
        ranges_forget(posix, &entry->inode->gfid);
    lease_table_add(&loan->entry);
    loan_push(posix, loan);
    return 0;
}

static void loan_free(struct posix *posix, struct loan *loan)
{
    if (loan->entry.rights & BYPASS_WRITE) {
        node_changed(loan->node);
        assert(loan->node->write_leases > 0);
        loan->node->write_leases--;
    }
    lease_table_remove(&loan->entry);
    slot_release(posix, loan->slot);
    inode_unref(loan->entry.inode);
    free(loan);
}

/* --- the end of a loan ------------------------------------------------------------------------ */

static void close_anonymous_writers(struct node *node)
{
    AUTO(desc) buffered = NULL;
    AUTO(desc) direct = NULL;

    HOLD(&node->mutex);
    buffered = TAKE(node->desc[NODE_WRITE]);
    direct = TAKE(node->desc[NODE_WRITE_DIRECT]);
}

/* The kernel opens a passthrough file again for itself, and a mapping keeps that open after close.
 * So the file's last pinned write lease lasts until it has no writer of any kind. */
static bool may_still_be_mapped(const struct loan *loan, int fd)
{
    const struct lease_filter alike = { .inode = loan->entry.inode,
                                        .rights = BYPASS_WRITE,
                                        .is_pinned = true };

    if (!(loan->entry.rights & BYPASS_PINNED))
        return false;
    close_anonymous_writers(loan->node);
    return env_file_has_writers(fd) && lease_table_count(&alike) == 1;
}

/* The programs of a mount that has crashed or ended go on writing. */
static bool is_in_passthrough(const struct loan *loan, int fd)
{
    if (lease_table_is_unused(&loan->entry) || !lease_token_is_locked(fd, loan->entry.token))
        return false;
    close_anonymous_writers(loan->node);
    return env_file_has_writers(fd);
}

/* Whether nobody has the descriptor any more. If so, the times of its writes are stored. */
static bool loan_settle(struct posix *posix, struct loan *loan)
{
    struct node *node;
    struct iatt stat;

    if (loan->entry.rights == RIGHTS_LOCK_FILE)
        return !lease_table_lock_file_matters(&loan->entry);
    AUTO_FD fd = open_inode(posix, loan->entry.inode, O_RDONLY | O_NONBLOCK | O_CLOEXEC, &node);
    if (fd < 0)
        return fd == -ESTALE || fd == -ENOENT;
    if (lease_slot_is_locked(fd, loan->slot))
        return false;
    if (!(loan->entry.rights & BYPASS_WRITE))
        return true;
    if (is_in_passthrough(loan, fd))
        return false;
    lease_table_note_unused(&loan->entry);
    const struct object object = object_fd(fd);
    if (may_still_be_mapped(loan, fd) || stat_iatt(posix, node, &object, &stat) < 0)
        return false;
    mdata_store(posix, node);
    return true;
}

static void bar_store(const struct posix *posix, struct loan *loan)
{
    const enum lease_bar bar = lease_table_bar_of(&loan->entry);
    struct lease_record record = loan->record;

    record.rights = loan->entry.rights | (uint32_t)bar << LEASE_BAR_SHIFT;
    if (record.rights == loan->record.rights ||
        lease_journal_write(posix, loan->slot, &record) < 0) /* the next round tries again */
        return;
    loan->record = record;
    lease_table_note_stored(&loan->entry, bar);
}

static void reap_hop(void *arg)
{
    static const struct lease_record free_record;
    struct posix *posix = arg;

    for (struct loan *loan = loans_take(posix), *next; loan; loan = next) {
        next = loan->next;
        if (lease_table_has_holder(&loan->entry) || !loan_settle(posix, loan)) {
            bar_store(posix, loan);
            loan_push(posix, loan);
            continue;
        }
        /* A record that stays behind is settled again at the next start. */
        best_effort(lease_journal_write(posix, loan->slot, &free_record));
        loan_free(posix, loan);
    }
    reserve_check(posix); /* leased writes fill the disk unseen */
}

static bool reaper_continues(struct posix *posix)
{
    HOLD(&posix->mutex);
    posix->loans->has_reaper = posix->loans->list != NULL;
    return posix->loans->has_reaper;
}

static void reaper(void *arg)
{
    struct posix *posix = arg;

    while (reaper_continues(posix) && posix_pause(posix, REAP_INTERVAL_NS, "lent descriptors"))
        hop(pool_default(), reap_hop, posix);
    posix_fiber_ends(posix);
}

static void reaper_start(struct posix *posix)
{
    {
        HOLD(&posix->mutex);
        if (posix->loans->has_reaper || !posix->loans->list)
            return;
        posix->loans->has_reaper = true;
    }
    if (posix_fiber_start(posix, "posix-leases", reaper, posix) != 0) {
        HOLD(&posix->mutex);
        posix->loans->has_reaper = false; /* the next loan tries again */
    }
}

/* --- lending ---------------------------------------------------------------------------------- */

struct lending {
    struct posix *posix;
    const struct io *io;
    const struct lease_entry *wanted;
    bool is_confined;
    uint32_t slot;
    struct lease_times *times;
    int ret;
};

static int inspect_file(const struct lending *lending)
{
    struct stat st;
    struct iatt shown;
    int ret = env_fstat(lending->io->fd, &st);

    if (ret < 0)
        return ret;
    /* Writes must clear set-id bits, and distribute marks migrating files with the sticky bit. */
    bool is_special = st.st_mode & (S_ISUID | S_ISGID | S_ISVTX);
    const unsigned rights = lending->wanted->rights;
    if (!S_ISREG(st.st_mode) ||
        (is_special && !(rights & RIGHT_MAPPED) && rights != RIGHTS_LOCK_FILE))
        return -EPERM;
    iatt_fill(lending->posix, lending->io->node, &st, &shown);
    *lending->times = (struct lease_times){
        .atime = { shown.atime.sec, shown.atime.nsec },
        .mtime = { shown.mtime.sec, shown.mtime.nsec },
        .ctime = { shown.ctime.sec, shown.ctime.nsec },
        .backing_mtime = { st.st_mtim.tv_sec, st.st_mtim.tv_nsec },
        .backing_ctime = { st.st_ctim.tv_sec, st.st_ctim.tv_nsec },
    };
    return 0;
}

static int open_locked(const struct lending *lending)
{
    unsigned rights = lending->wanted->rights;
    int flags = open_flags(lending->io->flags) & ~(O_ACCMODE | O_TRUNC);

    if (lending->io->is_direct)
        flags |= O_DIRECT;
    if (env_direct_reads_are_stale(lending->posix->fs_kind))
        flags &= ~O_DIRECT;
    if (rights & BYPASS_WRITE)
        flags |= rights & BYPASS_READ ? O_RDWR : O_WRONLY;
    AUTO_FD fd = lending->is_confined ? env_reopen_read_only(lending->io->fd, flags)
                                      : env_reopen(lending->io->fd, flags);
    int ret = fd < 0 ? fd : lease_slot_lock(fd, lending->slot, rights & BYPASS_WRITE);
    return ret < 0 ? ret : TAKE_FD(fd);
}

static int lend_work(const struct lending *lending)
{
    const struct lease_entry *wanted = lending->wanted;
    int ret = inspect_file(lending);
    struct node *node = node_find(lending->posix, wanted->inode);

    if (node && (wanted->rights & BYPASS_WRITE) && regions_are_kept(lending->posix, node))
        ret = -EBUSY; /* its map would miss the writes */
    AUTO_FD fd = ret < 0 ? ret : open_locked(lending);
    if (fd < 0)
        return fd;
    const struct lease_record record = {
        .gfid = wanted->inode->gfid,
        .backing_mtime = lending->times->backing_mtime,
        .rights = wanted->rights,
        .holder_pid = wanted->holder_pid,
        .opener_pid = wanted->opener_pid,
        .token = wanted->token,
        .session = wanted->session,
    };
    ret = lease_journal_write(lending->posix, lending->slot, &record);
    if (ret == 0)
        ret = loan_add(lending->posix, wanted, lending->slot, &record);
    return ret < 0 ? ret : TAKE_FD(fd);
}

static void lend_hop(void *arg)
{
    struct lending *lending = arg;

    lending->ret = lend_work(lending);
}

static int posix_lend(struct xlator *xl, struct fd *fd, const struct lease_entry *wanted,
                      bool is_confined, struct lease_times *ret_times)
{
    struct posix *posix = xl->state;
    IO io = {};

    int ret = posix->loans ? io_begin(posix, fd, fd->anonymous ? fd->flags : 0, &io) : -EOPNOTSUPP;
    int slot = ret < 0 ? ret : slot_reserve(posix);
    if (slot < 0)
        return slot;
    struct lending lending = { posix, &io, wanted, is_confined, (uint32_t)slot, ret_times, 0 };
    {
        CHANGES(io.node); /* a change that runs alone relies on the number of write leases */
        hop(pool_default(), lend_hop, &lending);
    }
    if (lending.ret < 0)
        slot_release(posix, lending.slot);
    reaper_start(posix);
    return lending.ret;
}

const struct lease_ops posix_lease_ops = { .lend = posix_lend };

unsigned posix_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct posix *posix = xl->state;

    (void)inode, (void)child;
    if (posix->is_down)
        return 0;
    return posix->is_full || posix->room.withheld_bytes || capture_needs_writes(posix)
               ? BYPASS_ALL & ~BYPASS_WRITE
               : BYPASS_ALL;
}

/* --- start and stop --------------------------------------------------------------------------- */

static int adopt(struct posix *posix, uint32_t slot, const struct lease_record *record)
{
    const bool can_bar = lease_rights_can_bar(record->rights & RIGHTS_KNOWN);

    if (!(can_bar || (record->rights & (BYPASS_READ | BYPASS_WRITE))) ||
        gfid_is_null(&record->gfid))
        return 0;
    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, &record->gfid);
    if (!inode)
        return -ENOMEM;
    const enum lease_bar bar = can_bar ? MIN(record->rights >> LEASE_BAR_SHIFT, (uint32_t)BAR_LOST)
                                       : BAR_NONE;
    const struct lease_entry entry = {
        .inode = inode,
        .rights = record->rights & RIGHTS_KNOWN,
        .session = record->session,
        .token = record->token,
        .bar = bar,
        .stored_bar = bar,
        .holder_pid = record->holder_pid,
        .opener_pid = record->opener_pid,
    };
    posix->loans->used[slot / 64] |= 1ULL << slot % 64;
    return loan_add(posix, &entry, slot, record);
}

struct adoption {
    struct posix *posix;
    int ret;
};

static void adopt_hop(void *arg)
{
    struct adoption *adoption = arg;
    AUTO_FREE struct lease_record *records = NULL;
    int count = lease_journal_read(adoption->posix, &records);

    adoption->ret = MIN(count, 0);
    for (int slot = 0; slot < count && adoption->ret == 0; slot++)
        adoption->ret = adopt(adoption->posix, (uint32_t)slot, &records[slot]);
    if (count > 0)
        reap_hop(adoption->posix);
}

int lend_start(struct posix *posix)
{
    struct adoption adoption = { .posix = posix };

    if (env_kind() == ENV_SIM || !posix->is_sole) /* the journal has a single writer */
        return 0;
    posix->loans = calloc(1, sizeof(*posix->loans));
    if (!posix->loans)
        return -ENOMEM;
    hop(pool_default(), adopt_hop, &adoption);
    if (adoption.ret < 0)
        log_error(posix->xl, adoption.ret, "cannot read %s/" HANDLE_DIR "/mortar/leases",
                  posix->root_path);
    else
        reaper_start(posix);
    return adoption.ret;
}

void lend_stop(struct posix *posix)
{
    if (!posix->loans)
        return;
    if (posix->loans->list)
        hop(pool_default(), reap_hop, posix);
    for (struct loan *loan = loans_take(posix), *next; loan; loan = next) {
        char gfid[UUID_TEXT_SIZE];
        next = loan->next;
        if (loan->entry.rights != RIGHTS_LOCK_FILE)
            log_warn(posix->xl, 0,
                     "process %d keeps direct access to gfid %s until it closes the file",
                     loan->entry.holder_pid, gfid_format(&loan->entry.inode->gfid, gfid));
        loan_free(posix, loan);
    }
    free(TAKE(posix->loans));
}
