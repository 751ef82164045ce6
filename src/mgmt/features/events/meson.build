# SPDX-License-Identifier: LGPL-2.1-or-later
mgmt_sources += files(
    'command_events.c',
    'config_events.c',
    'delivery.c',
    'events.c',
    'feature.c',
    'health_events.c',
    'journal.c',
    'monitor.c',
    'webhooks.c',
)
