# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'feature.c',
    'figures.c',
    'file_systems.c',
    'measure.c',
    'parts.c',
    'reservation.c',
)
