# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'brick_process.c',
    'bricks.c',
    'bricks/brick_keeper.c',
    'bricks/brick_ping.c',
    'bricks/brick_port.c',
    'bricks/brick_standing.c',
    'bricks/fragment_place.c',
    'handshake.c',
    'handshake_request.c',
    'portmap.c',
    'script.c',
    'server_quorum.c',
    'services/heal_service.c',
    'services/service_kinds.c',
    'services/service_process.c',
    'services/services.c',
)
