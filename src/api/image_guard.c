/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The first change takes the lock, not the open: QEMU also opens backing files for writing, and
 * a migration's destination opens the image while the source still runs.
 *
 * Each open file holds locks under its own owner, so it is fenced when it loses them.
 *
 * Locks: a claim's mutex, then volume->mutex. */
#include "api/image_guard.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/image_lock.h"
#include "api/image_reads.h"
#include "api/place.h"
#include "core/log.h"

#define WAIT_NS (30 * NS_PER_S)
#define RETRY_NS (100 * NS_PER_MS)
#define QUIET_NS (2 * NS_PER_S)     /* a writer that has rested so long may be the source */
#define TRUST_NS NS_PER_S           /* a writer reads the mark at most so long before a change */
#define YIELD_NS (2500 * NS_PER_MS) /* so by then it has seen a new one */

struct claim {     /* of this process to one image */
    unsigned refs; /* under volume->mutex */
    struct fmutex mutex;
    uint64_t generation;         /* of the mark, when the image was locked */
    _Atomic uint64_t trusted_ns; /* until then, changes need not read the mark */
    bool is_refused;
    char path[];
};

struct image_guard { /* of one open file */
    struct claim *claim;
    _Atomic bool is_locked;
    bool is_destination; /* it was opened for a guest that arrives by migration */
    struct image_reads reads;
};

/* --- the program ------------------------------------------------------------------------------ */

static struct {
    bool serves_images, is_incoming;
    _Atomic bool has_locked; /* then its guest has arrived */
} program;

static bool has_incoming_option(void)
{
    FILE *file = fopen("/proc/self/cmdline", "re");
    AUTO_FREE char *word = NULL;
    bool is_found = false;
    size_t room = 0;

    if (!file)
        return false;
    while (!is_found && getdelim(&word, &room, '\0', file) > 0)
        is_found = strcmp(word, "-incoming") == 0 || strcmp(word, "--incoming") == 0;
    fclose(file);
    return is_found;
}

/* QEMU exports its symbols, under whatever name it runs, unless it was built without modules. */
static void program_identify(void)
{
    const char *name = program_invocation_short_name;
    const bool is_qemu = dlsym(RTLD_DEFAULT, "bdrv_register") || strcmp(name, "kvm") == 0 ||
                         strncmp(name, "qemu-", strlen("qemu-")) == 0;

    program.serves_images = is_qemu || dlsym(RTLD_DEFAULT, "nbdkit_error");
    program.is_incoming = is_qemu && has_incoming_option();
}

bool image_guard_applies(int flags)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, program_identify);
    return program.serves_images && (flags & O_ACCMODE) != O_RDONLY;
}

/* --- the open files of one image -------------------------------------------------------------- */

/* Another one, entered; or NULL. */
static struct file *sibling_enter(const struct file *file, bool is_locked)
{
    HOLD(&file->volume->mutex);
    for (struct file *other = LIST_FIRST(&file->volume->files); other;
         other = LIST_NEXT(other, link))
        if (other != file && other->guard && other->guard->claim == file->guard->claim &&
            other->guard->is_locked == is_locked && place_enter(PLACE_FILE, other->handle))
            return other;
    return NULL;
}

static int lock_finish(struct file *file, int ret)
{
    ret = ret ?: image_offer(file->handle);
    if (ret < 0)
        (void)image_unlock(file->handle); /* else its close does that */
    file->guard->is_locked = ret == 0;
    return ret;
}

/* The holder's request fails if it has lost its locks, or has been closed. */
static int lock_beside(struct file *file, const struct file *holder)
{
    return lock_finish(file, image_share(file->handle) ?: image_offer(holder->handle));
}

static void siblings_join(struct file *file)
{
    struct file *holder = sibling_enter(file, true);

    if (!holder)
        return;
    (void)lock_beside(file, holder); /* its next change tries again */
    place_leave(holder->handle);
}

static void siblings_lock(const struct file *holder)
{
    struct file *other;

    for (int ret = 0; ret == 0 && (other = sibling_enter(holder, false)) != NULL;) {
        ret = lock_beside(other, holder);
        place_leave(other->handle);
    }
}

/* --- taking the lock -------------------------------------------------------------------------- */

static int refuse(struct claim *claim, const char *reason)
{
    log_error("glfs", 0, "refusing all changes to %s: %s", claim->path, reason);
    claim->is_refused = true;
    return -EBUSY;
}

struct rest { /* of the image, as a waiting destination sees it */
    struct stat st;
    uint64_t since_ns;
};

static bool has_rested(const struct file *file, struct rest *rest)
{
    struct stat st;

    if (glfs_fstat(file->handle, &st) < 0)
        return false;
    if (!rest->since_ns || st.st_size != rest->st.st_size ||
        memcmp(&st.st_mtim, &rest->st.st_mtim, sizeof(st.st_mtim)) != 0)
        *rest = (struct rest){ st, env_now_ns() };
    return env_now_ns() - rest->since_ns >= QUIET_NS;
}

/* A migration's source keeps the image open until it quits, and may wait for the destination. */
static int take_over(struct file *file, struct image_mark *ret_mark)
{
    int ret = image_share(file->handle) ?: image_read_mark(file->handle, ret_mark);

    if (ret < 0)
        return ret;
    ret_mark->generation++;
    ret = image_write_mark(file->handle, ret_mark);
    if (ret == 0)
        env_sleep(YIELD_NS);
    return ret;
}

/* -EAGAIN: it is in use. */
static int lock_try(struct file *file, struct rest *rest)
{
    struct image_mark mark = { 0 };

    siblings_join(file);
    if (file->guard->is_locked)
        return 0;
    int ret = image_lock(file->handle, false) ?: image_read_mark(file->handle, &mark);
    if (ret == -EAGAIN && file->guard->is_destination && has_rested(file, rest) &&
        image_is_offered(file->handle))
        ret = take_over(file, &mark);
    if (ret == 0)
        ret = image_reads_verify(&file->guard->reads, file);
    ret = lock_finish(file, ret);
    if (ret == 0)
        file->guard->claim->generation = mark.generation;
    return ret;
}

static int lock_await(struct file *file)
{
    const uint64_t until_ns = env_now_ns() + WAIT_NS;
    struct rest rest = { 0 };
    int ret;

    while ((ret = lock_try(file, &rest)) == -EAGAIN && env_now_ns() < until_ns)
        env_sleep(RETRY_NS);
    if (ret == -EAGAIN)
        return refuse(file->guard->claim,
                      "another guest or program has locked this image. Stop that one, then start "
                      "this one again. Guests that share a disk must use a mount and share-rw=on");
    if (ret == -ESTALE)
        return refuse(file->guard->claim, "another guest or program has changed this image since "
                                          "this one read it. Start this one again");
    if (ret == 0) {
        program.has_locked = true;
        siblings_lock(file);
    }
    return ret;
}

/* If the bricks do not reply, the change itself shall wait or fail, as the volume's options say. */
static int mark_check(struct file *file, uint64_t arrived_ns)
{
    struct claim *claim = file->guard->claim;
    uint64_t read_ns = env_now_ns();
    struct image_mark mark;

    if (arrived_ns < claim->trusted_ns)
        return 0;
    if (image_read_mark(file->handle, &mark) < 0)
        read_ns = env_now_ns();
    else if (mark.generation > claim->generation)
        return refuse(claim, "a guest that arrived by migration has taken this image over. Quit "
                             "this one");
    claim->trusted_ns = read_ns + TRUST_NS;
    return 0;
}

bool image_guard_is_due(const struct file *file, const struct deed *deed)
{
    const struct image_guard *guard = file->guard;

    return guard && deed->op != FOP_READV && deed->op != FOP_FSYNC &&
           (!guard->is_locked || env_now_ns() >= guard->claim->trusted_ns);
}

int image_guard_pass(struct file *file)
{
    const uint64_t arrived_ns = env_now_ns();
    struct image_guard *guard = file->guard;

    FLOCK(&guard->claim->mutex);
    if (guard->claim->is_refused)
        return -EBUSY;
    return (guard->is_locked ? 0 : lock_await(file)) ?: mark_check(file, arrived_ns);
}

/* A destination reads everything again when its guest arrives. */
void image_guard_note(const struct file *file, const struct deed *deed, long bytes)
{
    struct image_guard *guard = file->guard;

    if (guard && deed->op == FOP_READV && !guard->is_locked && !guard->is_destination)
        image_reads_note(&guard->reads, deed, bytes);
}

/* --- life ------------------------------------------------------------------------------------- */

static struct claim *claim_get_locked(const struct file *file, const char *path)
{
    for (const struct file *other = LIST_FIRST(&file->volume->files); other;
         other = LIST_NEXT(other, link))
        if (other->guard && other->fd->inode == file->fd->inode)
            return other->guard->claim;
    struct claim *claim = calloc(1, sizeof(*claim) + strlen(path) + 1);
    if (!claim)
        return NULL;
    fmutex_init(&claim->mutex);
    memcpy(claim->path, path, strlen(path) + 1);
    return claim;
}

static int guard_add(struct file *file, const char *path)
{
    AUTO_FREE struct image_guard *guard = calloc(1, sizeof(*guard));

    HOLD(&file->volume->mutex);
    struct claim *claim = guard ? claim_get_locked(file, path) : NULL;
    if (!claim)
        return -ENOMEM;
    claim->refs++;
    guard->claim = claim;
    guard->is_destination = program.is_incoming && !program.has_locked;
    pthread_mutex_init(&guard->reads.mutex, NULL);
    file->guard = TAKE(guard);
    return 0;
}

/* When QEMU reopens an image, it closes the old file before it uses the new one. */
int image_guard_begin(glfs_fd_t *fd, const char *path)
{
    struct guest guest;
    uintptr_t owner = (uintptr_t)fd;

    if (glfs_fd_set_lkowner(fd, &owner, sizeof(owner)) < 0)
        return -errno;
    const int ret = guest_enter_file(&guest, fd) ?: guard_add(guest.file, path);
    if (ret == 0) {
        FLOCK(&guest.file->guard->claim->mutex);
        siblings_join(guest.file);
    }
    (void)guest_answer(&guest, ret);
    return ret;
}

void image_guard_free_locked(struct image_guard *guard)
{
    if (!guard)
        return;
    if (--guard->claim->refs == 0) {
        fmutex_fini(&guard->claim->mutex);
        free(guard->claim);
    }
    pthread_mutex_destroy(&guard->reads.mutex);
    free(guard);
}
