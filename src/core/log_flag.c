/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/log_flag.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "core/env.h"
#include "core/option.h"
#include "core/quantity.h"

enum { FLUSH_MIN_S = 30, FLUSH_MAX_S = 300 };

static bool level_set(struct log_config *config, const char *value)
{
    enum log_level level;

    if (log_level_parse(value, &level) < 0 || level == LOG_EMERG || level == LOG_ALERT ||
        level == LOG_NOTICE)
        return false;
    config->level = level;
    return true;
}

/* One of two words. */
static bool choice_set(bool *field, const char *value, const char *yes, const char *no)
{
    *field = strcasecmp(value, yes) == 0;
    return *field || strcasecmp(value, no) == 0;
}

static int number_set(unsigned *field, const char *what, const char *value, int64_t min,
                      int64_t max, char error[LOG_FLAG_ERROR_SIZE])
{
    int64_t number;

    if (option_parse_int(value, &number) < 0)
        snprintf(error, LOG_FLAG_ERROR_SIZE, "unknown %s option %s", what, value);
    else if (number < min || number > max)
        snprintf(error, LOG_FLAG_ERROR_SIZE, "Invalid %s %s. Valid range: [%d,%d]", what, value,
                 (int)min, (int)max);
    else
        *field = (unsigned)number;
    return error[0] ? -EINVAL : 0;
}

int log_flag_set(struct log_config *config, const char *flag, const char *value,
                 char error[LOG_FLAG_ERROR_SIZE])
{
    const char *what;
    bool is_good;

    error[0] = '\0';
    if (strcmp(flag, "log-buf-size") == 0)
        return number_set(&config->fold_lines, "log buf size", value, 0, LOG_FOLD_LINES_MAX, error);
    if (strcmp(flag, "log-flush-timeout") == 0) {
        char buffer[QUANTITY_TEXT_SIZE];
        value = quantity_respell(&(struct option){ .type = OPT_INT }, NS_PER_S, value, buffer);
        return number_set(&config->fold_s, "log flush timeout", value, FLUSH_MIN_S, FLUSH_MAX_S,
                          error);
    }
    if (strcmp(flag, "log-level") == 0) {
        what = "log level";
        is_good = level_set(config, value);
    } else if (strcmp(flag, "logger") == 0) {
        what = "logger";
        is_good = choice_set(&config->to_syslog, value, "syslog", "gluster-log");
    } else {
        what = "log format";
        is_good = choice_set(&config->msg_id, value, "with-msg-id", "no-msg-id");
    }
    if (!is_good)
        snprintf(error, LOG_FLAG_ERROR_SIZE, "unknown %s %s", what, value);
    return is_good ? 0 : -EINVAL;
}
