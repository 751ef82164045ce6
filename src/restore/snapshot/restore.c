/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "restore/snapshot/restore.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "api/hinted.h"
#include "core/map.h"
#include "restore/snapshot/contents.h"

enum { /* the arguments */
    ARG_SERVER = 1,
    ARG_PORT,
    ARG_VOLUME,
    ARG_LOG,
    ARG_SNAPSHOT,
    ARG_UNDO,
    ARG_PATH,
    ARG_DESTINATION,
    ARG_OWNER,
    ARG_ID,
    ARG_COUNT
};

enum {
    CHANGED = 1, /* what a step returns, beside 0 and errors */
    SECTOR_BYTES = 512,
};

/* By gfid, for what is not a directory. Names count only if they are in the list. */
struct file {
    unsigned saved_names, live_names; /* at the start */
    unsigned restored_names;
    bool is_written;  /* a program has it open for that */
    bool is_touched;  /* we have changed its ctime */
    bool is_stand_in; /* for some file of the snapshot */
    gfid_t stand_in;  /* the volume's file that equals this one of the snapshot, or null */
    bool was_linked_out, is_linked_out; /* it has names that are not in the list */
};

struct restore {
    glfs_t *live, *saved, *undo; /* the last may be NULL */
    bool is_in_place;            /* otherwise nothing may be replaced */
    gfid_t saved_id;
    const char *top, *destination;
    int64_t owner;          /* negative: all */
    const char *list, *end; /* of the input */
    int output;
    struct map files;
    uint64_t replaced_bytes, replaced_objects; /* at most */
};

/* One path of the list, on both sides. */
struct step {
    struct restore *restore;
    const char *row;
    struct place saved, live;
};

#define STEP __attribute__((cleanup(step_fini))) struct step

static void step_fini(struct step *step)
{
    place_fini(&step->saved);
    place_fini(&step->live);
}

static const char *row_next(const char *row)
{
    return row + strlen(row) + 1;
}

static const char *row_before(const struct restore *restore, const char *row)
{
    const char *nul = memrchr(restore->list, '\0', (size_t)(row - 1 - restore->list));

    return nul ? nul + 1 : restore->list;
}

static bool is_within(const char *path, const char *top)
{
    const size_t bytes = strcmp(top, "/") == 0 ? 0 : strlen(top);

    return strncmp(path, top, bytes) == 0 && (path[bytes] == '/' || path[bytes] == '\0');
}

static struct file *file_of(struct restore *restore, const struct place *place)
{
    struct file *file = map_put(&restore->files, &place->gfid, sizeof(place->gfid));

    if (!file)
        abort(); /* as harmless as any other crash */
    return file;
}

static int live_find(const struct restore *restore, const char *path, struct place *place)
{
    const char *rest = path + (strcmp(restore->top, "/") == 0 ? 0 : strlen(restore->top));
    AUTO_FREE char *moved = NULL;

    assert(is_within(path, restore->top));
    if (*restore->destination && asprintf(&moved, "%s%s", restore->destination, rest) < 0)
        abort();
    return place_find(place, restore->live, moved ?: path);
}

/* The list comes from single bricks, so the snapshot must confirm it. */
static int saved_find(struct step *step)
{
    const int ret = place_find(&step->saved, step->restore->saved, step->row + 1);
    const bool exists = ret == 0 && step->saved.object;

    if (ret < 0 && !is_absence(ret))
        return ret;
    if (!exists)
        place_fini(&step->saved);
    return exists == (*step->row == PATH_IS_SAVED) ? 0 : -EIO;
}

/* Without a parent in the volume, `live` has none either. */
static int step_find(struct step *step)
{
    int ret = saved_find(step);

    if (ret < 0)
        return ret;
    ret = live_find(step->restore, step->row + 1, &step->live);
    if (is_absence(ret))
        place_fini(&step->live);
    return is_absence(ret) ? 0 : ret;
}

static bool is_owned(const struct restore *restore, const struct place *place)
{
    return !place->object || restore->owner < 0 || place->st.st_uid == restore->owner;
}

/* --- what may be lost ------------------------------------------------------------------------- */

/* 0: the object may be changed or lose its name, for as long as *ret_lock is open. */
static int loss_begin(struct restore *restore, struct place *live, glfs_fd_t **ret_lock)
{
    const gfid_t gfid = live->gfid;
    PLACE kept = { .st = live->st };
    int ret = !restore->is_in_place ? -EEXIST
              : restore->undo       ? place_of_gfid(&kept, restore->undo, &gfid)
                                    : 0;

    ret = ret ?: file_lock(live, ret_lock) ?: live->parent ? place_refresh(live) : 0;
    if (ret == 0 && *ret_lock && live->object)
        ret = result_of(glfs_fstat(*ret_lock, &live->st));
    if (ret < 0)
        return ret == -ENOENT ? -PATH_OUTDATED : ret;
    if (!live->object || !gfid_equal(&live->gfid, &gfid))
        return -PATH_OUTDATED;
    if (place_is_directory(live))
        return 0;
    struct file *file = file_of(restore, live);
    const bool lives_on = file->is_stand_in && live->st.st_nlink > 1;
    if (!lives_on && !state_is_same(&live->st, &kept.st, !file->is_touched))
        return -PATH_OUTDATED;
    file->is_touched = true;
    return 0;
}

/* The same for the loss of a name, after which a program's writes must not go nowhere. */
static int name_loss_begin(struct restore *restore, struct place *live, glfs_fd_t **ret_lock)
{
    const int ret = loss_begin(restore, live, ret_lock);

    if (ret < 0 || place_is_directory(live))
        return ret;
    const struct file *file = file_of(restore, live);
    return file->is_written && !(file->is_stand_in && live->st.st_nlink > 1) ? -PATH_OPEN : 0;
}

static int name_remove(struct restore *restore, struct place *live)
{
    OPEN_FILE lock = NULL;
    int ret = name_loss_begin(restore, live, &lock);

    ret = ret ?: result_of(glfs_h_unlink(live->fs, live->parent, live->name));
    return ret ?: place_refresh(live) ?: live->object ? -PATH_OUTDATED : 0;
}

static int new_name_remove(struct step *step)
{
    if (!step->live.object || !is_owned(step->restore, &step->live))
        return 0;
    const struct file *file = file_of(step->restore, &step->live);
    if (file->restored_names < file->saved_names)
        return -PATH_NEEDED;
    return name_remove(step->restore, &step->live) ?: CHANGED;
}

/* Frees a name that has another type in the snapshot. All that is below it is new. */
static int way_clear(struct step *step)
{
    struct restore *restore = step->restore;
    const char *path = step->row + 1, *row = step->row;
    int ret = 0;

    while (row < restore->end && strncmp(row + 1, path, strlen(path)) == 0)
        row = row_next(row);
    while (ret == 0 && place_is_directory(&step->live) &&
           (row = row_before(restore, row)) != step->row) {
        STEP below = { .restore = restore, .row = row };
        ret = is_within(row + 1, path) ? step_find(&below) : 0;
        if (ret == 0 && below.live.object && is_owned(restore, &below.live))
            ret = name_remove(restore, &below.live);
    }
    return ret ?: name_remove(restore, &step->live);
}

/* --- files ------------------------------------------------------------------------------------ */

/* Takes the candidate as the stand-in if its contents are right. Returns 0 either way, or CHANGED
 * if that took new attributes. */
static int stand_in_try(struct step *step, struct place *candidate)
{
    struct restore *restore = step->restore;
    struct file *file = file_of(restore, candidate);
    OPEN_FILE lock = NULL;
    int ret = file->is_stand_in ? 0 : contents_compare(&step->saved, candidate);

    if (ret <= 0)
        return ret;
    const int is_equal = attributes_compare(&step->saved, candidate);
    if (is_equal < 0)
        return is_equal;
    if (!is_equal && (file->is_linked_out || !file->live_names || !is_owned(restore, candidate)))
        return 0;
    ret = is_equal ? 0
                   : loss_begin(restore, candidate, &lock)
                         ?: attributes_copy(&step->saved, candidate);
    if (ret < 0)
        return ret;
    file->is_stand_in = true;
    file_of(restore, &step->saved)->stand_in = candidate->gfid;
    return is_equal ? 0 : CHANGED;
}

/* The original is preferred, because it has the hard links. But one that has only been moved out of
 * the path must not get a second name. Otherwise an earlier run may have left a copy. */
static int stand_in_seek(struct step *step)
{
    struct restore *restore = step->restore;
    const struct file *file = file_of(restore, &step->saved);
    PLACE original = { 0 };
    int ret = file->live_names || file->was_linked_out
                  ? place_of_gfid(&original, restore->live, &step->saved.gfid)
                  : 0;

    if (ret == 0 && original.object && place_is_visible(&original))
        ret = stand_in_try(step, &original);
    if ((ret < 0 && ret != -ENOENT) || !gfid_is_null(&file->stand_in))
        return ret;
    if (file->was_linked_out && file->is_linked_out)
        return -PATH_SHARED;
    if (!step->live.object || place_is_directory(&step->live))
        return 0;
    const struct file *present = file_of(restore, &step->live);
    return (present != file || !original.object) && (present == file || !present->saved_names) &&
                   !present->is_linked_out
               ? stand_in_try(step, &step->live)
               : 0;
}

/* It is the same in each run, so that a crash leaves nothing for good. cluster/distribute puts
 * ".NAME.SUFFIX" on the set of NAME, where the snapshot's blocks are most likely. */
static void temporary_name(const struct step *step, char name[NAME_MAX + 1])
{
    const size_t suffix_bytes = strlen(PATH_TEMPORARY_MARK) + UUID_TEXT_SIZE - 1;
    char gfid[UUID_TEXT_SIZE], *end = name;

    if (1 + strlen(step->live.name) + suffix_bytes <= NAME_MAX)
        end = stpcpy(stpcpy(name, "."), step->live.name);
    strcpy(stpcpy(end, PATH_TEMPORARY_MARK), gfid_format(&step->saved.gfid, gfid));
}

static int temporary_make(struct step *step, struct place *temporary)
{
    struct restore *restore = step->restore;
    struct file *file = file_of(restore, &step->saved);
    char name[NAME_MAX + 1];
    PLACE stand_in = { 0 };

    temporary_name(step, name);
    int ret = place_beside(temporary, &step->live, name);
    if (ret == 0 && temporary->object)
        ret = name_remove(restore, temporary);
    if (ret < 0) {
        place_fini(temporary);
        return ret;
    }
    if (gfid_is_null(&file->stand_in))
        return object_copy(&step->saved, &restore->saved_id, temporary);
    ret = place_of_gfid(&stand_in, restore->live, &file->stand_in);
    ret = ret ?: result_of(glfs_h_link(restore->live, stand_in.object, temporary->parent, name));
    if (ret < 0)
        return ret;
    file_of(restore, &stand_in)->is_touched = true;
    return place_refresh(temporary) ?: temporary->object ? 0 : -PATH_OUTDATED;
}

/* Another restore may have taken it for a leftover, and begun its own. */
static int temporary_check(struct place *temporary)
{
    const gfid_t own = temporary->gfid;
    const int ret = place_refresh(temporary);

    if (ret == 0 && temporary->object && gfid_equal(&temporary->gfid, &own))
        return 0;
    place_fini(temporary);
    return ret ?: -PATH_OUTDATED;
}

/* Unlike a rename, the link fails if somebody has taken the name meanwhile. */
static int temporary_publish(struct step *step, struct place *temporary)
{
    struct place *live = &step->live;
    OPEN_FILE lock = NULL;
    int ret = place_is_directory(live) ? way_clear(step) : 0;

    if (ret < 0 || !live->object)
        return ret ?: result_of(glfs_h_link(live->fs, temporary->object, live->parent, live->name));
    ret = name_loss_begin(step->restore, live, &lock) ?: temporary_check(temporary);
    ret = ret
              ?: result_of(glfs_h_rename(live->fs, temporary->parent, temporary->name, live->parent,
                                         live->name));
    if (ret == 0)
        glfs_h_close(TAKE(temporary->object));
    return ret;
}

static int file_replace(struct step *step)
{
    PLACE temporary = { 0 };
    int ret = temporary_make(step, &temporary) ?: temporary_publish(step, &temporary);

    if (ret == 0)
        file_of(step->restore, &step->saved)->stand_in = temporary.gfid;
    const int removal = temporary.object ? result_of(glfs_h_unlink(temporary.fs, temporary.parent,
                                                                   temporary.name))
                                         : 0;
    return ret ?: removal ?: CHANGED;
}

/* Before the work of a copy that could not be used. */
static int lock_check(const struct step *step)
{
    OPEN_FILE lock = NULL;

    if (!step->live.object || place_is_directory(&step->live))
        return 0;
    const struct file *file = file_of(step->restore, &step->live);
    return file_lock(&step->live, &lock)
               ?: file->is_written && step->live.st.st_nlink == 1 ? -PATH_OPEN
                                                                  : 0;
}

static int file_restore(struct step *step)
{
    struct file *file = file_of(step->restore, &step->saved);
    int ret = step->restore->is_in_place && gfid_is_null(&file->stand_in) ? stand_in_seek(step) : 0;

    if (ret >= 0 && !(step->live.object && gfid_equal(&step->live.gfid, &file->stand_in)))
        ret = lock_check(step) ?: file_replace(step);
    file->restored_names += ret >= 0;
    return ret;
}

/* --- directories ------------------------------------------------------------------------------ */

static int directory_restore(struct step *step)
{
    OPEN_FILE lock = NULL;
    int ret = step->live.object && !place_is_directory(&step->live) ? way_clear(step) : 0;

    if (ret < 0 || !step->live.object)
        return ret ?: object_copy(&step->saved, &step->restore->saved_id, &step->live) ?: CHANGED;
    ret = attributes_compare(&step->saved, &step->live);
    if (ret != 0)
        return MIN(ret, 0);
    return loss_begin(step->restore, &step->live, &lock)
               ?: attributes_copy(&step->saved, &step->live) ?: CHANGED;
}

/* Syncs the names, and takes back what they have done to the directory's times. */
static int directory_finish(const struct restore *restore, const char *path)
{
    PLACE saved = { 0 };
    PLACE live = { 0 };
    int ret = live_find(restore, path, &live) ?: place_find(&saved, restore->saved, path);

    if (ret < 0 || !place_is_directory(&live) || !place_is_directory(&saved))
        return is_absence(ret) ? 0 : ret;
    return (is_owned(restore, &live) ? times_copy(&saved, &live) : 0)
               ?: directory_sync(live.fs, live.object);
}

static int directories_finish(const struct restore *restore)
{
    struct map finished = map_of(sizeof(bool));
    PLACE top = { 0 };
    int ret = live_find(restore, restore->top, &top);

    if (ret == 0 && top.parent)
        ret = directory_sync(top.fs, top.parent);
    for (const char *row = restore->list; ret == 0 && row < restore->end; row = row_next(row)) {
        const size_t bytes = (size_t)MAX(strrchr(row, '/') - (row + 1), 1);
        bool *is_finished = map_put(&finished, row + 1, bytes);
        if (!is_finished)
            ret = -ENOMEM;
        else if (!*is_finished && strcmp(row + 1, restore->top) != 0) {
            *is_finished = true;
            ret = directory_finish(restore, map_key(&finished, is_finished));
        }
    }
    map_clear(&finished, NULL);
    return ret;
}

/* --- the passes ------------------------------------------------------------------------------- */

static int names_count(struct step *step)
{
    if (step->saved.object && !place_is_directory(&step->saved)) {
        struct file *file = file_of(step->restore, &step->saved);
        file->was_linked_out = ++file->saved_names < step->saved.st.st_nlink;
    }
    if (step->live.object && !place_is_directory(&step->live)) {
        struct file *file = file_of(step->restore, &step->live);
        file->is_linked_out = ++file->live_names < step->live.st.st_nlink;
        if (file->live_names == 1 && is_owned(step->restore, &step->live))
            step->restore->replaced_bytes += (uint64_t)step->live.st.st_blocks * SECTOR_BYTES;
    }
    step->restore->replaced_objects += step->live.object && is_owned(step->restore, &step->live);
    return 0;
}

/* A copy is made before what it replaces is freed, and only the final usage must fit. */
static int overdraft_take(const struct restore *restore)
{
    const int ret = result_of(
        volume_ask(restore->live, QUOTA_OVERDRAFT_REQUEST,
                   json_pack("{s:I, s:I}", "bytes", (json_int_t)restore->replaced_bytes, "objects",
                             (json_int_t)restore->replaced_objects)));

    return ret == -EOPNOTSUPP ? 0 : ret; /* there is no quota */
}

/* Under another name, an owner's files need the directories of others too. */
static int saved_name_restore(struct step *step)
{
    const bool is_needed = place_is_directory(&step->saved) && !step->live.object &&
                           !step->restore->is_in_place;

    if (!is_needed &&
        (!is_owned(step->restore, &step->saved) || !is_owned(step->restore, &step->live)))
        return 0;
    if (!step->live.object && !step->live.parent)
        return -ENOENT;
    return place_is_directory(&step->saved) ? directory_restore(step) : file_restore(step);
}

static void result_write(const struct restore *restore, const char *row, int ret)
{
    const struct path_result result = { (uint32_t)(row - restore->list),
                                        ret > 0 ? PATH_RESTORED : -ret };

    if (write(restore->output, &result, sizeof(result)) != sizeof(result))
        abort();
}

/* Whether the other paths would fare no better. */
static bool is_fatal(int ret)
{
    return ret == -ENOSPC || ret == -EDQUOT || ret == -ENOTCONN || ret == -ENOMEM;
}

/* Returns only an error that ends the restore. */
static int step_run(struct restore *restore, const char *row, int (*fn)(struct step *step))
{
    STEP step = { .restore = restore, .row = row };
    const int ret = step_find(&step) ?: fn(&step);

    if (fn != names_count || is_fatal(ret))
        result_write(restore, row, ret);
    return is_fatal(ret) ? ret : 0;
}

/* A destination that exists is never used, so nothing there can be lost. */
static int destination_check(const struct restore *restore)
{
    PLACE top = { 0 };

    return live_find(restore, restore->top, &top)
               ?: top.object && !restore->is_in_place ? -EEXIST
                                                      : 0;
}

static int passes_run(struct restore *restore)
{
    const char *row;
    int ret = 0;

    for (row = restore->list; ret == 0 && restore->is_in_place && row < restore->end;
         row = row_next(row))
        ret = step_run(restore, row, names_count);
    ret = ret ?: overdraft_take(restore);
    for (row = restore->list; ret == 0 && row < restore->end; row = row_next(row))
        if (*row == PATH_IS_SAVED)
            ret = step_run(restore, row, saved_name_restore);
    for (row = restore->end; ret == 0 && row > restore->list;)
        if (*(row = row_before(restore, row)) == PATH_IS_NEW)
            ret = step_run(restore, row, new_name_remove);
    return ret;
}

/* --- the program ------------------------------------------------------------------------------ */

static int list_map(struct restore *restore, int input)
{
    const off_t bytes = lseek(input, 0, SEEK_END);
    const char *list = bytes > 0 ? mmap(NULL, (size_t)bytes, PROT_READ, MAP_PRIVATE, input, 0)
                                 : MAP_FAILED;

    if (list == MAP_FAILED || list[bytes - 1] != '\0')
        return -EINVAL;
    restore->end = list + bytes;
    for (; list < restore->end && *list == PATH_IS_WRITER; list = row_next(list)) {
        struct place writer = { 0 };
        if (gfid_parse(list + 1, &writer.gfid) < 0)
            return -EINVAL;
        file_of(restore, &writer)->is_written = true;
    }
    restore->list = list;
    for (const char *row = list; row < restore->end; row = row_next(row))
        if (!*row || row[1] != '/' || !is_within(row + 1, restore->top))
            return -EINVAL;
    return 0;
}

/* In place it may use the disks' reserve, as a heal does. It caches no attributes. */
static int volumes_connect(struct restore *restore, char **argv)
{
    const struct {
        glfs_t **fs;
        const char *id;
    } volumes[] = { { &restore->live, argv[ARG_VOLUME] },
                    { &restore->saved, argv[ARG_SNAPSHOT] },
                    { &restore->undo, argv[ARG_UNDO] } };
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < ARRAY_SIZE(volumes) && *volumes[i].id; i++) {
        glfs_t *fs = *volumes[i].fs = glfs_new(volumes[i].id);
        if (fs && i == 0)
            ret = result_of(glfs_set_xlator_option(fs, "*-md-cache", "pass-through", "on"));
        ret = ret
                  ?: volume_connect(fs, argv[ARG_SERVER], argv[ARG_PORT], argv[ARG_LOG],
                                    i > 0 || restore->is_in_place);
    }
    return ret;
}

int snapshot_main(int argc, char **argv, int input, int output)
{
    if (argc != ARG_COUNT || (*argv[ARG_UNDO] && *argv[ARG_DESTINATION])) {
        fputs("gluster-restore: use 'gluster snapshot restore'\n", stderr);
        return 2;
    }
    struct restore restore = { .is_in_place = !*argv[ARG_DESTINATION],
                               .top = argv[ARG_PATH],
                               .destination = argv[ARG_DESTINATION],
                               .owner = *argv[ARG_OWNER] ? strtoll(argv[ARG_OWNER], NULL, 10) : -1,
                               .output = output,
                               .files = map_of(sizeof(struct file)) };
    int ret = gfid_parse(argv[ARG_ID], &restore.saved_id) ?: list_map(&restore, input);
    ret = ret ?: volumes_connect(&restore, argv) ?: destination_check(&restore);
    const int stop = ret ? 0 : passes_run(&restore);

    if (!stop && (ret = ret ?: directories_finish(&restore)) < 0)
        result_write(&restore, restore.list, ret);
    map_clear(&restore.files, NULL);
    glfs_t *const all[] = { restore.live, restore.saved, restore.undo };
    for (size_t i = 0; i < ARRAY_SIZE(all); i++)
        if (all[i])
            glfs_fini(all[i]);
    return ret < 0 || stop < 0;
}
