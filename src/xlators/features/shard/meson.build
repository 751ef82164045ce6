# SPDX-License-Identifier: LGPL-2.1-or-later
xlator_sources += files(
    'attr.c',
    'block.c',
    'child.c',
    'delete.c',
    'entry.c',
    'fence.c',
    'gap.c',
    'protect.c',
    'read.c',
    'remove.c',
    'shard.c',
    'size.c',
    'sync.c',
    'truncate.c',
    'worker.c',
    'write.c',
)
