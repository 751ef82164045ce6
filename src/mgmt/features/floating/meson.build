# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'assign.c',
    'commands.c',
    'feature.c',
    'floating.c',
    'holder.c',
    'monitoring.c',
    'votes.c',
)
