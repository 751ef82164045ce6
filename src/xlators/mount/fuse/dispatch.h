/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the handler of each request, and runs it with what the mechanisms need around it. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

extern const struct dispatcher fuse_dispatcher;

int init_run(struct request *req); /* init.c */
