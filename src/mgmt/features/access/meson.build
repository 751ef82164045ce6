# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'allow.c',
    'callers.c',
    'check.c',
    'close.c',
    'feature.c',
    'findings.c',
    'read_only.c',
    'users.c',
)
