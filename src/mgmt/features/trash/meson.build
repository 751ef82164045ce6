# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'command.c',
    'findings.c',
    'limits.c',
    'volfile.c',
)
