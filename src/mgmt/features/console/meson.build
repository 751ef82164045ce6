# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'access.c',
    'charts.c',
    'console.c',
    'feature.c',
    'heal_files.c',
    'routes.c',
    'traffic.c',
)
mgmt_sources += custom_target('console-assets',
    input: ['assets.py', files(
        'web/api.js', 'web/app.js', 'web/bricks.js', 'web/cards.js', 'web/charts.js', 'web/dom.js',
        'web/format.js', 'web/index.html', 'web/logo.svg', 'web/disks.js', 'web/pages.js',
        'web/quota.js', 'web/jobs.js', 'web/style.css', 'web/top.js', 'web/top_history.js',
        'web/client_totals.js', 'web/widgets.js')],
    output: 'console_assets.h',
    command: [find_program('python3'), '@INPUT@', '@OUTPUT@'])
