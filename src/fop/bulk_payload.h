/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Payloads that travel apart from their requests (docs/spec/mortar-bulk.md). */
#pragma once

#include "core/buf.h"
#include "core/uuid.h"

enum {
    PUSH_BRICKS_MAX = 8
};

/* The value of BULK_PAYLOAD_KEY, for words_put and words_get. */
struct payload_label {
    uint64_t number, bytes, checksum;
};

/* A payload on its way to bricks, ahead of its WRITE. */
struct push {
    const struct payload *payload;
    struct payload_label label;
    uint64_t flow;
    unsigned count;
    struct push_target {
        unsigned index; /* in the replica set */
        gfid_t ticket;  /* of the client's connection to that brick */
        bool has_payload;
    } targets[PUSH_BRICKS_MAX];
};

/* The values of the options that control this. */
enum bulk_mode {
    BULK_OFF,
    BULK_AUTO,
    BULK_ALWAYS,
};
extern const char *const bulk_modes[];
enum bulk_mode bulk_mode_of(const char *text) nowait; /* NULL: BULK_AUTO */

/* Unique in this process. */
uint64_t payload_number_next(void) nowait;
/* These two may wait for a worker. */
struct payload_label payload_label_of(const struct payload *payload, uint64_t number);
bool payload_matches(const struct payload *payload, const struct payload_label *label);
