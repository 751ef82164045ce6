# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'diff.c',
    'du.c',
    'feature.c',
    'merge.c',
    'sources.c',
)
