# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'access.c',
    'assets.c',
    'charts.c',
    'console.c',
    'feature.c',
    'heal_files.c',
    'routes.c',
    'traffic.c',
)
