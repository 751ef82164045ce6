# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'feature.c',
    'file_users.c',
    'lock_list.c',
    'samples.c',
    'survey.c',
    'top.c',
    'user_names.c',
    'views.c',
)
