/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes and reads the keys and certificates of a secured pool, all as PEM text. Results are owned,
 * and NULL after a failure. OpenSSL needs a large stack, so each function waits for a worker. */
#pragma once

#include "rpc/tls.h"

enum certificate_kind {
    CERTIFICATE_AUTHORITY,
    CERTIFICATE_SERVER,
    CERTIFICATE_CLIENT,
};

struct certificate_order {
    enum certificate_kind kind;
    const char *name;
    const char *signing_key;
    /* Certificates of the signing key and of the key to certify. Both NULL: it is self-signed. */
    const char *issuer, *subject;
};

struct certificate_facts {
    char key[TLS_FINGERPRINT_SIZE];
    bool is_due; /* for renewal */
};

char *private_key_generate(void);
char *certificate_issue(const struct certificate_order *order);
/* The text is untrusted, and may be NULL. -EBADMSG: it is not exactly one certificate. */
must_check int certificate_inspect(const char *text, struct certificate_facts *ret_facts);
