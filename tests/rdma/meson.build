# SPDX-License-Identifier: LGPL-2.1-or-later
# Programs that need an RDMA device; tests/lib/roce.py runs them in a virtual machine.
executable('rdma-stream', 'stream.c', dependencies: [cmocka, rpc, core])
executable('rdma-gfapi', 'gfapi.c', api_headers, link_with: gfapi_lib, include_directories: src)
