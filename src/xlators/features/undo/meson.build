# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'checkpoint.c',
    'fragment.c',
    'log.c',
    'rot.c',
    'snapshot.c',
    'spare.c',
    'start.c',
    'undo.c',
)
