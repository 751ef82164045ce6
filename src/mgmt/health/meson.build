# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'certificates.c',
    'event.c',
    'file_system.c',
    'findings.c',
    'findings_layout.c',
    'findings_progress.c',
    'findings_server.c',
    'findings_volume.c',
    'health_metrics.c',
    'redundancy.c',
    'report.c',
    'report_volume.c',
    'survey.c',
    'survey_collect.c',
)
