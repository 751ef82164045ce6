# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'compare.c',
    'diff.c',
    'du.c',
    'feature.c',
    'merge.c',
    'sources.c',
)
