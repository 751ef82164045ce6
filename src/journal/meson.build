# SPDX-License-Identifier: LGPL-2.1-or-later
# What the readers of the change journal share.
journal_lib = static_library('journal', 'blocks.c', 'changes.c', 'client.c', 'feed.c', 'tree.c',
    include_directories: src,
    dependencies: [volume, xlators])
journal = declare_dependency(link_with: journal_lib, dependencies: [volume, xlators])
