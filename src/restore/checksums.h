/* SPDX-License-Identifier: LGPL-2.1-or-later */
#pragma once

/* Compares a file in the quarantine with the checksums that it had there. Returns 0 also if it has
 * none, and -EIO if it is damaged. */
int checksums_verify(int fd, const char *path);
