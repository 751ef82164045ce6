# SPDX-License-Identifier: LGPL-2.1-or-later
glusterfind = executable('glusterfind', 'arguments.c', 'main.c', 'output.c', 'session.c',
    dependencies: journal,
    install: true)
