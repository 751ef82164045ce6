/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/ageing.h"

#include <errno.h>

#include "fop/keys.h"
#include "graph/brick_age.h"
#include "xlators/storage/posix/census/census.h"

/* GlusterFS and every release rewrite that file while they serve the brick. */
static int64_t last_served_s(const struct posix *posix, const struct age_reading *now)
{
    struct stat st;

    return env_fstatat(posix->handle_fd, "health_check", &st, AT_SYMLINK_NOFOLLOW) == 0
               ? st.st_mtim.tv_sec
               : now->wall_s;
}

int ageing_load(struct posix *posix)
{
    struct ageing *ageing = &posix->ageing;
    char text[AGE_TEXT_SIZE] = "";
    gfid_t boot;
    const int ret = boot_id_get(&boot);

    if (ret < 0)
        return ret;
    const struct age_reading now = age_read(&boot);
    pthread_mutex_init(&ageing->storing, NULL);
    pthread_mutex_init(&ageing->mutex, NULL);
    if (env_fgetxattr(posix->mortar_fd, AGE_LOG_XATTR, text, sizeof(text) - 1) > 0 &&
        age_log_parse(text, &ageing->log) == 0)
        ageing->is_kept = true;
    else
        age_log_begin(&ageing->log, last_served_s(posix, &now), &now);
    age_log_advance(&ageing->log, &now);
    return 0;
}

static void advance_locked(struct ageing *ageing)
{
    const struct age_reading now = age_read(&ageing->log.boot);

    age_log_advance(&ageing->log, &now);
}

static bool unsaved_take(struct ageing *ageing, char text[AGE_TEXT_SIZE])
{
    HOLD(&ageing->mutex);

    advance_locked(ageing);
    if (!ageing->is_kept || !age_log_is_unsaved(&ageing->log))
        return false;
    age_log_format(&ageing->log, text);
    age_log_note_saved(&ageing->log);
    return true;
}

static void saving_force(struct ageing *ageing)
{
    HOLD(&ageing->mutex);

    ageing->log.saved_s = -1;
}

void ageing_save(struct posix *posix)
{
    struct ageing *ageing = &posix->ageing;
    char text[AGE_TEXT_SIZE];

    pthread_mutex_lock(&ageing->storing);
    if (unsaved_take(ageing, text) &&
        (env_fsetxattr(posix->mortar_fd, AGE_LOG_XATTR, text, strlen(text), 0) < 0 ||
         env_fsync(posix->mortar_fd, false) < 0))
        saving_force(ageing);
    pthread_mutex_unlock(&ageing->storing);
}

void ageing_stop(struct posix *posix)
{
    saving_force(&posix->ageing);
    ageing_save(posix);
}

void brick_age_keep(struct xlator *xl)
{
    struct census *census = census_of(xl);

    if (census)
        census_posix(census)->ageing.is_kept = true;
}

int64_t brick_age_correct(struct xlator *xl, int64_t stamp_s)
{
    struct census *census = census_of(xl);

    if (!census)
        return stamp_s;
    struct ageing *ageing = &census_posix(census)->ageing;
    HOLD(&ageing->mutex);
    ageing->is_kept = true;
    advance_locked(ageing);
    return age_correct(&ageing->log, stamp_s);
}
