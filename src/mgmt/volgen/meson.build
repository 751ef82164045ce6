# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'nfs_service.c',
    'settings.c',
    'volgen.c',
    'volgen_brick.c',
    'volgen_client.c',
    'volgen_graph.c',
    'volume_option_effect.c',
)
