/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages on which a brick changes its place, or a former brick is deleted. A required key
 * that is missing, or of another type, gives -EBADMSG. */
#pragma once

#include "mgmt/config/records/move.h"

/* The reply to the step "move-state". All is zero while its server has not begun the move. */
struct move_state {
    bool is_sealed;                /* the last pass has ended, and the next two are set */
    char sealed_for[DISK_ID_SIZE]; /* the outage during which it did */
    json_int_t fsid;
    int is_full, is_in_pass, is_caught_up, is_outrun, has_failed;
    bool has_error; /* of the copy, or of the step */
    char error[MOVE_TEXT_SIZE];
};

/* A row of "unneeded" in a health report. The texts are borrowed from it. */
struct former_brick {
    const char *volume, *path;
};

/* After -EBADMSG, the state has only an error. */
int move_state_parse(json_t *reply, struct move_state *ret_state) nowait;
must_check int former_brick_parse(json_t *row, struct former_brick *ret_former) nowait;
/* The request of the step "disk-discard". */
must_check int discard_request_parse(const json_t *request, const char **ret_path) nowait;
