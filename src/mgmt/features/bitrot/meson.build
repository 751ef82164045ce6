# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'bitrot.c',
    'default.c',
    'feature.c',
    'health.c',
    'neighbours.c',
)
