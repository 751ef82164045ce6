/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Posts one event to a URL, signed as the Standard Webhooks specification describes.
 *
 * curl(1) makes the request. That keeps an HTTP client, and whatever the receiver replies, out of
 * glusterd. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

struct paths;

enum {
    DELIVERY_SECRET_SIZE = sizeof("whsec_") + 32, /* 24 random bytes in base64 */
    DELIVERY_URL_BYTES_MAX = 2000,
    DELIVERY_TOKEN_BYTES_MAX = 4000,
    DELIVERY_ERROR_SIZE = 256,
    DELIVERY_LIMIT_S = 10,
};

struct receiver {
    const char *url, *secret;
    const char *ca_file; /* NULL: the system's authorities */
    const char *token;   /* for "Authorization: Bearer"; NULL: none */
};

bool delivery_url_is_valid(const char *url) nowait;
bool delivery_token_is_valid(const char *token) nowait;
bool delivery_secret_is_valid(const char *secret) nowait;
void delivery_secret_make(char secret[DELIVERY_SECRET_SIZE]) nowait;
/* The host and port of a valid URL, as a JSON string. The rest of a URL may be secret. */
json_t *delivery_url_host(const char *url) nowait;

/* 0 if the receiver replied with a status of 2xx; otherwise error says why not. Ends early once
 * *is_cancelled is set. */
must_check int delivery_post(const struct paths *paths, const struct receiver *receiver,
                             const json_t *event, const _Atomic bool *is_cancelled,
                             char error[DELIVERY_ERROR_SIZE]);
