# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'bitrot.c',
    'change.c',
    'closer.c',
    'convert.c',
    'damage.c',
    'examine.c',
    'foreign.c',
    'handles.c',
    'holes.c',
    'lend.c',
    'pass.c',
    'repair.c',
    'scrubber.c',
    'size.c',
    'sums.c',
    'verify.c',
    'watched.c')
