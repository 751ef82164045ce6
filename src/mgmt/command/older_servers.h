/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Refuses a change that a server of an earlier release would not carry out. */
#pragma once

#include "mgmt/command/change.h"

/* Sends every server a step that older ones lack, and takes the request. One that does not reply is
 * let pass. action ends the refusal: "using snapshots". */
must_check int servers_refuse_older(struct change *change, json_t *request, const char *action);
/* The same for enabling a feature, which every server must confirm. */
must_check int servers_confirm_feature(struct change *change, const char *step,
                                       const char *feature);
