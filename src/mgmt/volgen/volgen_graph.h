/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume file in the making: layers from the leaves up, each over the one before unless said
 * otherwise. What fails is remembered and told by volgen_text, so that the steps need no checks.
 *
 *     struct volgen gen;
 *     volgen_init(&gen, config, volume);
 *     volgen_leaf(&gen, "storage/posix", "posix");           // "<volume>-posix"
 *     volgen_put(&gen, "directory", "%s", brick->path);      // of the latest layer
 *     volgen_layer(&gen, "features/locks", "locks");
 *     ret = volgen_text(&gen, &text);                        // and the end of gen
 */
#pragma once

#include "graph/volfile.h"
#include "mgmt/config/config.h"

#define VOLGEN_WORK_DIR "/var/lib/glusterd"

/* Op-versions of the pool from which on files have it. A pool that was never raised does without:
 * its genuine servers would leave it out, and what is on the bricks depends on it. */
enum {
    OP_VERSION_UTIME = 50000,
    OP_VERSION_RCHECKSUM = 70000,
    OP_VERSION_STATISTICS_ID = 70100,
    OP_VERSION_REPLICATE_ID = 90000,
};

/* Who reads a client's volfile. */
enum volgen_reader {
    VOLGEN_STORED,     /* anybody: it shows snapshots through GlusterFS's daemon */
    VOLGEN_OWN_CLIENT, /* Mortar's, which browses snapshots itself and has features/trash-client */
    VOLGEN_GLUSTERFS,  /* GlusterFS's client */
    VOLGEN_VIEW,       /* the part of our client that shows one snapshot */
};

/* What the volfile's id says about the transport: NAME, NAME.tcp or NAME.rdma. */
enum volgen_route { VOLGEN_DEFAULT, VOLGEN_TCP, VOLGEN_RDMA };

struct volgen {
    const struct config *config;
    const struct volume *volume;
    bool is_mount;        /* for users' requests, which come with their groups */
    bool is_healer;       /* heals, whatever clients are told */
    bool has_own_sets;    /* only those with a brick on this server */
    bool names_volume_id; /* in each client, which GlusterFS's volfiles do not */
    bool names_own_parts; /* tells a daemon which bricks or subvolumes are this server's */
    bool is_debugged;     /* layers of debug.trace and its like are there */
    enum volgen_route route;
    struct volfile *file; /* options in the order in which they were set */
    int error;            /* of the first step that failed */
};

void volgen_init(struct volgen *gen, const struct config *config, const struct volume *volume)
    nowait;
must_check int volgen_text(struct volgen *gen, char **ret_text) nowait;

/* Named "<volume>-suffix". */
void volgen_leaf(struct volgen *gen, const char *type, const char *suffix) nowait;
void volgen_layer(struct volgen *gen, const char *type, const char *suffix) nowait;
/* Over count layers from first on, as volgen_count counts them; the format is of its name. */
void volgen_layer_over(struct volgen *gen, unsigned first, unsigned count, const char *type,
                       const char *format, ...) printf_like(5, 6) nowait;
unsigned volgen_count(const struct volgen *gen) nowait;

/* Of the latest layer. */
void volgen_put(struct volgen *gen, const char *key, const char *format, ...) printf_like(3, 4)
    nowait;
/* Of every layer of that type. */
void volgen_put_each(struct volgen *gen, const char *type, const char *key, const char *value)
    nowait;
char *volgen_format(struct volgen *gen, const char *format, ...) printf_like(2, 3) nowait;

/* A value of the volume, or the default of the table; "": none. */
const char *volgen_value(const struct volgen *gen, const char *key) nowait;
bool volgen_is_on(const struct volgen *gen, const char *key) nowait;
/* Adds what options.def says of each layer's type, in its order. */
void volgen_apply_table(struct volgen *gen) nowait;

/* Parts that several files have; of the latest layer. */
/* Log levels and threads of a debug/io-stats. side: "brick" or "client". */
void volgen_put_logging(struct volgen *gen, const char *side) nowait;
void volgen_put_transport(struct volgen *gen) nowait;
must_check int volgen_client_over(const struct config *config, const struct volume *volume,
                                  bool trusted, enum volgen_route route,
                                  enum volgen_reader reader, char **ret_text);
/* The layers through which a daemon of the pool sees the whole volume, without caches. */
void volgen_add_volume(struct volgen *gen) nowait;
/* Of a protocol/client or protocol/server; nothing until the volume's bricks have changed. */
void volgen_put_epoch(struct volgen *gen) nowait;
void volgen_put_tls(struct volgen *gen) nowait;
/* Who knows the volume's password may use what this protocol/server exports. */
void volgen_put_login(struct volgen *gen, const char *exported) nowait;
/* Layers of debug.trace and its like, when they are wanted above place. */
void volgen_debug(struct volgen *gen, const char *place) nowait;
