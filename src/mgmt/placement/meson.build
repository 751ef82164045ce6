# SPDX-License-Identifier: LGPL-2.1-or-later
placement_sources = files(
    'arguments.c',
    'balance.c',
    'disk_commands.c',
    'findings.c',
    'leader.c',
    'monitoring.c',
    'plan_steps.c',
    'planner.c',
    'policy_commands.c',
    'proposal.c',
    'records.c',
    'repair.c',
    'report.c',
    'shares.c',
    'spread.c',
    'survey.c',
)
