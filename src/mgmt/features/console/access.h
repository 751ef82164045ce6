/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The token that every request for the console's data needs. */
#pragma once

#include "core/env.h"

enum {
    ACCESS_TOKEN_SIZE = 41 /* 160 bits in hex */
};

/* authorization is the request's header, or NULL. */
bool access_has_token(const char *token, const char *authorization) nowait;
bool access_address_is_loopback(const struct env_address *address) nowait;
void access_token_make(char token[ACCESS_TOKEN_SIZE]) nowait;
bool access_token_is_valid(const char *token) nowait;
