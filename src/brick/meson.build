# SPDX-License-Identifier: LGPL-2.1-or-later
brick_lib = static_library('brick',
    'block_estimates.c',
    'contents.c',
    'continuity.c',
    'dir_reader.c',
    'evidence.c',
    'fs_traits.c',
    'handover.c',
    'journal_dir.c',
    'lease_record.c',
    'mount_id.c',
    'own_files.c',
    'standing_file.c',
    'sums_format.c',
    'undo_dir.c',
    include_directories: src,
    dependencies: fop)
brick = declare_dependency(link_with: brick_lib, dependencies: fop)
