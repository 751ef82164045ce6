# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'io.c',
    'keeper/expiry.c',
    'keeper/job.c',
    'keeper/keeper.c',
    'keeper/restore.c',
    'keeper/scan.c',
    'mirror.c',
    'remove.c',
    'series.c',
    'top.c',
    'trash.c',
)
