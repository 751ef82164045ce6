/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/small_file.h"

#include <errno.h>
#include <unistd.h>

#include "backends.h"

static int write_half(int fd, const void *text)
{
    return write(fd, text, 1) == 1 ? -ENOSPC : -EIO;
}

static bool has_text(int dir, const char *name, const char *text)
{
    char found[16] = "";
    AUTO_FD fd = openat(dir, name, O_RDONLY);

    return fd >= 0 && read(fd, found, sizeof(found) - 1) >= 0 && strcmp(found, text) == 0;
}

static void a_failure_or_an_old_draft_leaves_the_file_whole(void)
{
    char path[] = "/var/tmp/mortar-small-file-XXXXXX";

    check(mkdtemp(path));
    AUTO_FD dir = open(path, O_RDONLY | O_DIRECTORY);
    check_equal(small_file_replace(&(struct small_file){ dir, "f", "former", .bytes = 6 }), 0);
    check_equal(symlinkat("f", dir, "f.tmp"), 0);
    check_equal(small_file_replace(&(struct small_file){ dir, "f", "new", .write = write_half }),
                -ENOSPC);
    check(has_text(dir, "f", "former") && faccessat(dir, "f.tmp", F_OK, 0) < 0);
    check_equal(small_file_replace(&(struct small_file){ dir, "./f", "new", .bytes = 3 }), 0);
    check(has_text(dir, "f", "new"));
    check(unlinkat(dir, "f", 0) == 0 && rmdir(path) == 0);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_failure_or_an_old_draft_leaves_the_file_whole, REAL),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
