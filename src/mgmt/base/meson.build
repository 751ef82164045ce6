# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'address.c',
    'alarm.c',
    'fs_detail.c',
    'hosts.c',
    'local_file.c',
    'store_dir.c',
)
