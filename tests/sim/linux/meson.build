# SPDX-License-Identifier: LGPL-2.1-or-later
sim_linux = static_library('sim-linux', 'attributes.c', 'device.c', 'locks.c', 'mappings.c', 'names.c',
    'pages.c', 'passthrough.c', dependencies: [xlators])
executable('linux-conformance', 'conformance/main.c', 'conformance/modelled.c',
    'conformance/real.c', 'conformance/scripts.c', 'conformance/server.c', link_with: sim_linux,
    dependencies: [xlators])
