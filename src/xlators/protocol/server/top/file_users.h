/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Answers FILE_USERS_REQUEST. */
#pragma once

#include <jansson.h>

#include "graph/xlator.h"

must_check int file_users_report(struct xlator *server, const json_t *request, json_t *answer);
