/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Random administration: every command that changes a volume's bricks, issued at any time. */
#pragma once

/* Starts an administrator who does that many jobs in the background. */
void upkeep_start(unsigned jobs);
bool upkeep_is_over(void);
/* A server loses its configuration and its brick. Its heal daemon runs on with the former UUID. */
void upkeep_reinstall(void);
/* For a healed, quiet volume: deletes a directory from one brick and runs `heal full`. */
void upkeep_lose_directory(void);
