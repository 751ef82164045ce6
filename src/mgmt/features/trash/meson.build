# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'command.c',
    'feature.c',
    'findings.c',
    'health.c',
    'limits.c',
    'volfile.c',
)
