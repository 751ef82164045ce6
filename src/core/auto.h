/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scope-bound clean-up, and the few macros that every file uses.
 *
 *     AUTO(dict) dict = dict_new();      // dict_unref(dict) at the end of the block
 *     HOLD(&table->mutex);               // unlocked at the end of the block
 *     *ret_dict = TAKE(dict);            // ownership goes out, dict becomes NULL
 */
#pragma once

#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#define must_check [[nodiscard]]
/* Never parks the fiber, and callers rely on it. Debug builds put such functions in one section
 * and abort when a fiber parks with one of them on its stack. */
#ifdef CHECK_NOWAIT
#define nowait __attribute__((section("nowait_text")))
#else
#define nowait
#endif
#define printf_like(fmt, args) __attribute__((format(printf, fmt, args)))
/* Names the member that has the length of an open-ended array. Set it before the array is used. */
#define counted_by(member) __attribute__((__counted_by__(member)))

/* AUTO(x) declares a `struct x *` that AUTO_DEFINE's function ends at the end of the block. */
#define AUTO(type) __attribute__((cleanup(type##_auto), unused)) struct type *
#define AUTO_DEFINE(type, end)                                                                     \
    static inline void type##_auto(struct type **object)                                           \
    {                                                                                              \
        end(*object);                                                                              \
    }

#define TAKE(pointer)                                                                              \
    ({                                                                                             \
        __typeof__(pointer) taken_ = (pointer);                                                    \
        (pointer) = NULL;                                                                          \
        taken_;                                                                                    \
    })

static inline void free_auto(void *pointer)
{
    extern void free(void *);
    free(*(void **)pointer);
}
#define AUTO_FREE __attribute__((cleanup(free_auto)))

static inline void close_auto(int *fd)
{
    if (*fd >= 0)
        close(*fd);
}
#define AUTO_FD __attribute__((cleanup(close_auto))) int
#define TAKE_FD(fd)                                                                                \
    ({                                                                                             \
        int taken_ = (fd);                                                                         \
        (fd) = -1;                                                                                 \
        taken_;                                                                                    \
    })

/* HOLD: a plain mutex over a few lines that never park (checked: a fiber that parks aborts). */
void hold_begin(pthread_mutex_t *mutex) nowait;
void hold_end(pthread_mutex_t **mutex) nowait;
#define HOLD_CAT_(a, b) a##b
#define HOLD_CAT(a, b) HOLD_CAT_(a, b)
#define HOLD(mutex_)                                                                               \
    __attribute__((cleanup(hold_end), unused)) pthread_mutex_t *HOLD_CAT(held_, __LINE__) =        \
        (hold_begin(mutex_), (mutex_))

#define ARRAY_SIZE(array) countof(array)
#define container_of(ptr, type, member)                                                            \
    ((type *)(void *)((char *)(ptr)-offsetof(type, member)))
/* Each argument is evaluated once, so these are no constant expressions. */
#define MIN(a, b) CHOOSE(a, <, b, __COUNTER__)
#define MAX(a, b) CHOOSE(a, >, b, __COUNTER__)
#define CHOOSE(a, op, b, id) CHOOSE_AS(a, op, b, HOLD_CAT(left_, id), HOLD_CAT(right_, id))
#define CHOOSE_AS(a, op, b, left, right)                                                           \
    __extension__({                                                                                \
        const __typeof__(1 ? (a) : (b)) left = (a), right = (b);                                   \
        left op right ? left : right;                                                              \
    })

/* Relaxed counters: a reader may lag, nothing is lost. */
static inline void count_add(_Atomic uint64_t *counter, uint64_t n)
{
    __atomic_fetch_add((uint64_t *)counter, n, __ATOMIC_RELAXED);
}
