/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's age log. Only a brick with something that expires stores it. See also
 * graph/brick_age.h. These functions run inside hop. */
#pragma once

#include <pthread.h>

#include "core/age.h"

struct posix;

struct ageing {
    _Atomic bool is_kept;
    pthread_mutex_t storing; /* over a write, and before the next */
    pthread_mutex_t mutex;   /* over the log */
    struct age_log log;
};

must_check int ageing_load(struct posix *posix);
/* Every few seconds, and before a stamp is stored. */
void ageing_save(struct posix *posix);
/* Stores all that has been counted. */
void ageing_stop(struct posix *posix);
