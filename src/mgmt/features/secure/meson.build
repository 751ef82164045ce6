# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'callers.c',
    'check.c',
    'clients.c',
    'feature.c',
    'findings.c',
    'join.c',
    'own_identity.c',
    'records.c',
    'state.c',
    'suspensions.c',
    'volfiles.c',
)
