# SPDX-License-Identifier: LGPL-2.1-or-later
# Profiles for `gluster volume set VOLUME group NAME`, which reads them on its own host.
install_data(group_files, install_dir: state_dir / 'lib/glusterd/groups')
