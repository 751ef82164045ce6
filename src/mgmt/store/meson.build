# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'store.c',
    'store_compare.c',
    'store_format.c',
    'store_parse.c',
    'store_peers.c',
    'store_read.c',
    'store_setup.c',
    'undo.c',
)
