# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'bitrot.c',
    'damage.c',
    'foreign.c',
    'missing.c',
    'pass.c',
    'removal.c',
    'repair.c',
    'scrubber.c',
    'signer.c',
    'size.c',
    'slots.c',
    'splice.c',
    'stash.c',
    'sums.c',
    'unsign.c',
    'verify.c',
    'watched.c')
