/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_small.h"

enum {
    PAGE = 4096,
    PARALLEL_FILES = 16,
};

/* The sticky bit is on linkto files and on files that are migrating. */
bool heal_is_plain_and_small(const struct iatt *stat, uint64_t bytes_max)
{
    return S_ISREG(stat->mode) && !(stat->mode & S_ISVTX) && stat->size <= bytes_max &&
           ((stat->size <= PAGE && stat->blocks > 0) || stat->blocks * 512 >= stat->size);
}

void heal_each_run(void *array, unsigned count, size_t element_bytes, fiber_fn *run)
{
    struct fgroup group;

    fgroup_init(&group, PARALLEL_FILES);
    for (unsigned i = 0; i < count; i++) {
        void *element = (char *)array + i * element_bytes;
        if (fgroup_start(&group, "fill a file", run, element) < 0)
            run(element);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}
