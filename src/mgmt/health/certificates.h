/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The TLS certificates on which this server depends, and when they expire. */
#pragma once

#include "mgmt/config/config.h"

/* One row for each file in use, about the certificate in it that expires first: {path, key (only
 * for the server's own), subject, self-signed, seconds-left}. only: a volume's name, or NULL. */
json_t *certificates_list(const struct config *config, const char *only);
