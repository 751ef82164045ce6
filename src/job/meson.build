# SPDX-License-Identifier: LGPL-2.1-or-later
job_lib = static_library('job',
    'job.c',
    'pacer.c',
    'position.c',
    'report.c',
    include_directories: src,
    dependencies: graph)
job = declare_dependency(link_with: job_lib, dependencies: graph)
