/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/secure.h"

enum pool_state secure_state(const struct config *config)
{
    return pool_state_parse(option_set_get(&config->options, SECURE_STATE_LINE));
}
