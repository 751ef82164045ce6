/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides what a request to the console may read. */
#pragma once

#include "core/env.h"

enum {
    ACCESS_TOKEN_SIZE = 41 /* 160 bits in hex */
};

struct access {
    const char *token;
    bool is_loopback; /* the console listens on a loopback address */
};

enum access_level {
    ACCESS_NONE,  /* the static pages only */
    ACCESS_LOCAL, /* what glusterd's TCP port tells anybody, which excludes the files to heal */
    ACCESS_FULL,
};

/* host and authorization are the request's headers, or NULL. */
enum access_level access_level_of(const struct access *access, const char *host,
                                  const char *authorization) nowait;
bool access_address_is_loopback(const struct env_address *address) nowait;
void access_token_make(char token[ACCESS_TOKEN_SIZE]) nowait;
bool access_token_is_valid(const char *token) nowait;
