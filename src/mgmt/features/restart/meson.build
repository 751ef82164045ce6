# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'can_stop.c',
    'feature.c',
    'obstacles.c',
    'restart.c',
    'restart_state.c',
)
