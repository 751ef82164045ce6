/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One file whose every byte is checked. Each sector names the write that made it, so a reader can
 * tell what is damaged, misplaced or older than an acknowledged write. That fails the seed. */
#pragma once

#include "image.h"

/* As NAME_A, so image_disk_path finds it. The first `pages` are synced, and as many are a hole. */
void sectors_create(unsigned pages);
unsigned sectors_pages(void);

/* Optional: it writes in place of the first client. */
typedef int sectors_writer_fn(unsigned object, const struct writev_args *args);
extern sectors_writer_fn *sectors_writer;
/* The same for reads. */
typedef int sectors_reader_fn(unsigned object, const struct readv_args *args,
                              struct readv_reply *reply);
extern sectors_reader_fn *sectors_reader;

/* These may fail, and return -errno. */
int sectors_write_page(unsigned page);
int sectors_write_pages(unsigned page, unsigned count);
int sectors_write_anywhere(void);
int sectors_sync(void);
int sectors_read_page(unsigned page);
int sectors_read_all(void);

/* What was not synced may be gone from now on. Each page must again stay as it is first read. */
void sectors_lose_unsynced(void);
/* Mounts the first client again after a crash, and opens the file. */
void sectors_reopen(void);
/* Checks a replica directly on its disk. */
void sectors_check_copy(unsigned brick);
