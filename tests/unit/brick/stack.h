/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's translators on a scratch directory, with one file, "f".
 *
 *     struct stack stack;
 *     stack_open(&stack, "features/arbiter");
 *     check_equal(STACK_CALL(&stack, stat, .inode = stack.file), 0);   // see stack.reply.stat
 *     stack_close(&stack);
 */
#pragma once

#include "../core/backends.h"
#include "graph/fop_call.h"
#include "graph/graph.h"

struct stack {
    char path[128];
    struct graph *graph;
    struct call call;
    struct inode *root, *file;
    struct fd *fd;
    struct dict *dicts[64]; /* freed by stack_close */
    unsigned dict_count;
    enum fop op;
    union fop_reply reply; /* of the last call */
};

/* posix, a translator of that type (or none), locks, upcall and index. */
void stack_open(struct stack *stack, const char *type);
void stack_close(struct stack *stack);
int stack_call(struct stack *stack, const char *op, const void *args);
#define STACK_CALL(stack, op, ...) stack_call(stack, #op, &(struct op##_args){ __VA_ARGS__ })

/* Dictionaries with one key, owned by the stack. */
struct dict *stack_number(struct stack *stack, const char *key, int64_t value);
struct dict *stack_text(struct stack *stack, const char *key, const char *value);
struct dict *stack_counter(struct stack *stack, const char *key, int32_t delta);
struct dict *stack_new_gfid(struct stack *stack);

int stack_write(struct stack *stack, const char *text, uint64_t offset, uint32_t flags,
                struct dict *xdata);
struct dict *stack_reply_xdata(struct stack *stack);
int64_t stack_reply_number(struct stack *stack, const char *key);
/* How many paths below the brick's directory match. */
size_t stack_count(const struct stack *stack, const char *pattern);
