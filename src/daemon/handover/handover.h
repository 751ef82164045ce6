/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moves a running mount to the installed program (docs/spec/mortar-handover.md). Three processes
 * take part: the command, the mount's process, and the successor that this one starts. */
#pragma once

#include "daemon/service.h"
#include "xlators/mount/fuse/fuse.h"
#include "xlators/mount/fuse/handover/handover.h"

#define HAND_OVER_VERB "--hand-over"
/* A successor's first argument, with the directory in which the mount was started. A program that
 * does not know it fails, instead of mounting a second time. */
#define TAKE_OVER_OPTION "--take-over="
#define RECOVER_OPTION "--recover=" /* likewise, of a process that a guard starts */

/* command.c: glusterfs --hand-over DIRECTORY... | --all */
int hand_over_main(int argc, char **argv);

/* predecessor.c. Keeps the command line before it is parsed. */
void predecessor_remember(int argc, char **argv);
void predecessor_run(void *arg, struct handover *state); /* a fuse_handover_fn, of a service */
char *recovery_command(const char *mountpoint);          /* a fuse_recovery_command_fn */
/* Whether no supervisor would miss the process. */
bool may_change_process(const struct args *args);

/* successor.c. Removes TAKE_OVER_OPTION or RECOVER_OPTION, and returns which was there. */
enum service_origin successor_detect(int *argc, char ***argv);
/* Before the volfile is fetched. A failure ends the process. */
void successor_inherit(struct service *service);
void successor_take_metrics(struct service *service);
/* In place of mounting, with the graph running. A failure ends the process. */
void successor_run(struct service *service, const struct fuse_mount_config *config);

/* recovery.c, in this order. A failure ends the process. */
void recovery_detach(void);
/* Before the volfile is fetched. */
void recovery_inherit(struct service *service);
/* Starts the graph. */
void recovery_take_over(struct service *service, const struct fuse_mount_config *config);
void recovery_serve(struct service *service);
