/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For LD_PRELOAD: leaves out two pauses that lie outside of what fio and qemu-img bench measure,
 * twelve seconds a run. So the runs that are compared follow one another closely, and are many. */
#include <dlfcn.h>
#include <time.h>
#include <unistd.h>

enum { FIO_PAUSE_S = 2 }; /* after glfs_init; threads of the genuine library sleep longer */

unsigned sleep(unsigned seconds)
{
    if (seconds != FIO_PAUSE_S)
        nanosleep(&(struct timespec){ .tv_sec = seconds }, NULL);
    return 0;
}

/* The files are closed by now, and the program is about to end. Only GlusterFS pauses here. Mortar
 * clears its dirty marks, without which the next run would compete with a self-heal. */
int glfs_fini(void *fs)
{
    if (dlopen("libglusterfs.so.0", RTLD_LAZY | RTLD_NOLOAD))
        return 0;
    void *library = dlopen("libgfapi.so.0", RTLD_LAZY | RTLD_NOLOAD);
    int (*fini)(void *fs) = library ? dlsym(library, "glfs_fini") : NULL;
    return fini ? fini(fs) : 0;
}
