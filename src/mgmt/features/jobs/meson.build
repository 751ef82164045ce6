# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'controls.c',
    'derived.c',
    'feature.c',
    'jobs.c',
    'survey.c',
)
