# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'feature.c',
    'findings.c',
    'link_watch.c',
    'metrics.c',
    'paths.c',
    'sideline_rules.c',
)
