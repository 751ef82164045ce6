# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'checkpoint.c',
    'fragment.c',
    'log.c',
    'snapshot.c',
    'spare.c',
    'spoiled.c',
    'start.c',
    'undo.c',
)
