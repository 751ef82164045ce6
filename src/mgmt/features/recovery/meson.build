# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'brick_record.c',
    'definition.c',
    'feature.c',
    'recover.c',
    'reuse.c',
    'search.c',
    'writer.c',
)
