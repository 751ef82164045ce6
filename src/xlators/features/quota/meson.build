# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'accounting.c',
    'admission.c',
    'enforcer.c',
    'grant.c',
    'item.c',
    'ledger.c',
    'own_usage.c',
    'owners.c',
    'quota.c',
    'recount.c',
    'report.c',
    'saved.c',
    'saved_format.c',
    'scope.c',
    'transfer.c')
