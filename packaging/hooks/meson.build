# SPDX-License-Identifier: LGPL-2.1-or-later
# Each script learns the event from the path of its link.
hooks_dir = get_option('prefix') / get_option('libexecdir') / 'glusterd-hooks'
install_data('samba-mount', 'samba-turn', install_dir: hooks_dir, install_mode: 'rwxr-xr-x')
foreach name, events : {
    'ctdb': ['start/post', 'stop/pre', 'join/post'],
    'samba': ['start/post', 'stop/post', 'set/post', 'reset/post', 'delete/post', 'join/post',
              'share/post'],
}
    install_data(name, install_dir: hooks_dir, install_mode: 'rwxr-xr-x')
    foreach event : events
        install_symlink('S30mortar-' + name, pointing_to: hooks_dir / name,
            install_dir: state_dir / 'lib/glusterd/hooks/1' / event)
    endforeach
endforeach
