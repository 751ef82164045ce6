# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'bitrot.c',
    'damage.c',
    'foreign.c',
    'missing.c',
    'pass.c',
    'repair.c',
    'scrubber.c',
    'signer.c',
    'size.c',
    'splice.c',
    'sums.c',
    'unsign.c',
    'verify.c',
    'watched.c')
