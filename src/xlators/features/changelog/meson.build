# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files('bequest.c', 'blame.c', 'changelog.c', 'interval.c', 'record.c', 'store.c')
