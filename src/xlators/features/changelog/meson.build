# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files('changelog.c', 'interval.c', 'record.c', 'store.c')
