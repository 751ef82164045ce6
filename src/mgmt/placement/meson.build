# SPDX-License-Identifier: LGPL-2.1-or-later
placement_sources = files(
    'planner.c',
)
