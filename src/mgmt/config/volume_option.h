/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The keys of `volume set`: one table (options.def), from which checks,
 * defaults, help, `volume get all` and volume files come.
 *
 *     const struct volume_option *option = volume_option_find("cache-size");
 *     ret = volume_option_check(config, volume, key, value, error);     // error says why
 */
#pragma once

#include "core/quantity.h"
#include "mgmt/config/config.h"

enum {
    VOLUME_OPTION_ERROR_SIZE = 1024,
    VOLUME_OPTION_REASON_SIZE = 128,
};

struct volume_option {
    const char *key;      /* "performance.cache-size" */
    const char *xlator;   /* volfile type that takes it */
    const char *option;   /* its name there; '!' first: glusterd acts on it itself */
    const char *fallback; /* NULL: none */
    unsigned op_version;
    bool is_documented; /* in `volume set help` */
    bool is_listed;     /* in `volume get VOLUME all`, also when it is not set */
    bool is_written;    /* its default is in volume files; `volume get` shows it like a set value */
    bool is_of_pool;    /* `volume set all` */
    bool is_of_clients; /* they have to know it: counts for the client-op-version of a volume */
    bool is_everywhere; /* set for one volume, it is set for all */
    bool is_kept;       /* `volume reset` leaves it unless it is forced */
    bool acts;          /* although its translator does not read it */
    bool is_testable;   /* it is ignored, except by a glusterd under test */
    const char *help;   /* in our own words */
    uint64_t unit_ns;   /* what an integer counts, if it is a duration; otherwise 0 */
    const struct option *type;   /* how its values are checked */
    const char *refused_because; /* why another value than the default is an error; or NULL */
    const char *ignored_because; /* why it has no effect, where its translator cannot say */
};

/* Also by its name without domain, where that is unique. NULL: unknown, or user.*. */
const struct volume_option *volume_option_find(const char *key) nowait;
/* In the order of `volume get VOLUME all`; NULL: end. A key of two translators comes twice. */
const struct volume_option *volume_option_at(unsigned index) nowait;
/* What is checked and stored for a value as it was typed. */
const char *volume_option_respell(const char *key, const char *value,
                                  char buffer[QUANTITY_TEXT_SIZE]) nowait;

/* All that can be said against `volume set VOLUME KEY VALUE` (volume NULL: all), in the words of
 * spec/cli.md 7, without "volume set: failed: ". -EOPNOTSUPP: the value is good, but this version,
 * or a volume of this type, has no use for it. -EINVAL: it is wrong. */
must_check int volume_option_check(const struct config *config, const struct volume *volume,
                                   const char *key, const char *value,
                                   char error[VOLUME_OPTION_ERROR_SIZE]);
/* Whether the option with this full name is an access list. */
bool volume_option_lists_clients(const char *key) nowait;
/* Why the option has no effect on that volume (NULL: the pool), or NULL if it has one. The option
 * must be set already. The result may point into text. */
const char *volume_option_no_effect(const struct config *config, const struct volume *volume,
                                    const char *key, char text[VOLUME_OPTION_REASON_SIZE]) nowait;
/* "a or b", for "Did you mean ...?" */
void volume_option_hint(const char *key, char *text, size_t size) nowait;
/* What is in force: the volume's value, the pool's, or the default (*ret_is_default); or NULL. */
const char *volume_option_value(const struct config *config, const struct volume *volume,
                                const struct volume_option *option, bool *ret_is_default) nowait;
