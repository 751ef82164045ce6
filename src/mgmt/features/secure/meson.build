# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'callers.c',
    'check.c',
    'clients.c',
    'detach.c',
    'feature.c',
    'findings.c',
    'join.c',
    'own_identity.c',
    'programs.c',
    'records.c',
    'state.c',
    'suspensions.c',
    'volfiles.c',
    'warnings.c',
)
