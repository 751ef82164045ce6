# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'du.c',
    'feature.c',
    'merge.c',
    'sources.c',
)
