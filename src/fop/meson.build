# SPDX-License-Identifier: LGPL-2.1-or-later
python = find_program('python3')
fops_def = files('fops.def')
fop_gen = custom_target('fop-gen',
    input: ['gen.py', 'fops.def'],
    output: ['fop_types.h', 'fop_types.c', 'fop_codec.h', 'fop_codec.c'],
    command: [python, '@INPUT0@', '@INPUT1@', '@OUTDIR@', 'fop'])
keys_header = custom_target('keys-header', input: ['keys.py', 'keys.def'], output: 'keys.h',
    capture: true, command: [python, '@INPUT@', 'header'])
xattr_rules = custom_target('xattr-rules', input: ['keys.py', 'keys.def'],
    output: 'xattr_rules_table.h', capture: true, command: [python, '@INPUT@', 'rules'])
fop_lib = static_library('fop',
    'block_numbers.c',
    'cache_lease.c', 'call.c',
    'caller.c',
    'changed_names.c',
    'checksum.c',
    'content.c',
    'delegation.c',
    'extents.c',
    'fragments.c',
    'hash_rules.c',
    'iatt.c',
    'journal.c',
    'layout_range.c',
    'lease_message.c',
    'migration.c',
    'name_hash.c',
    'quarantine.c',
    'quota.c',
    'range_map.c',
    'bulk_payload.c',
    'range_record.c',
    'rebalance_state.c',
    'standing.c',
    'trash.c',
    'xattr_rules.c',
    fop_gen,
    keys_header,
    xattr_rules,
    include_directories: src,
    dependencies: [rpc, libxxhash])
fop = declare_dependency(link_with: fop_lib, sources: [fop_gen[0], fop_gen[2], keys_header],
    include_directories: src, dependencies: [rpc, libxxhash])
