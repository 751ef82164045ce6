# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'args.c',
    'environment.c',
    'features.c',
    'glusterd.c',
    'metrics.c',
    'settings.c',
)
