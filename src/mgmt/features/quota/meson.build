# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'command.c',
    'feature.c',
    'findings.c',
    'listing.c',
    'monitoring.c',
    'owner_listing.c',
    'owner_survey.c',
    'shards.c',
    'survey.c',
    'takeover.c',
    'watch.c',
)
