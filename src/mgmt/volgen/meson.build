# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'browse.c',
    'nfs_service.c',
    'volgen.c',
    'volgen_brick.c',
    'volgen_client.c',
    'volgen_graph.c',
    'volgen_layers.c',
    'volume_option_effect.c',
)
