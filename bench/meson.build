# SPDX-License-Identifier: LGPL-2.1-or-later
# What the measurements need besides the product; see server_cpu.py and gfapi.py.
executable('read_depth', 'read_depth.c')
executable('bare_server', 'bare_server.c', dependencies: [liburing])
executable('bare_pair', 'bare_pair.c')
shared_module('no_pauses', 'no_pauses.c', name_prefix: '')
# Without what only tests need: a newcomer waits for it.
alias_target('demo', glusterfs, glusterfsd_beside, glusterd, gluster, gfapi_lib)
