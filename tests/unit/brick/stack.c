/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "stack.h"

#include <endian.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>

#include "fop/fop_codec.h"

#define VOLFILE                                                                                    \
    "volume posix\n type storage/posix\n option directory %s\n"                                    \
    " option janitor-sleep-duration 1\nend-volume\n"                                               \
    "volume extra\n type %s\n subvolumes posix\nend-volume\n"                                      \
    "volume locks\n type features/locks\n subvolumes extra\nend-volume\n"                          \
    "volume upcall\n type features/upcall\n option cache-invalidation on\n"                        \
    " subvolumes locks\nend-volume\n"                                                              \
    "volume index\n type features/index\n option index-base %s/.glusterfs/indices\n"               \
    " option xattrop-dirty-watchlist trusted.afr.dirty\n"                                          \
    " option xattrop-pending-watchlist trusted.afr.v-\n subvolumes upcall\nend-volume\n"

void stack_open(struct stack *stack, const char *type)
{
    const char *base = getenv("MORTAR_TEST_DIR");
    char text[1024], error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;

    memset(stack, 0, sizeof(*stack));
    snprintf(stack->path, sizeof(stack->path), "%.96s/mortar-XXXXXX", base ? base : "/var/tmp");
    check(mkdtemp(stack->path) != NULL);
    snprintf(text, sizeof(text), VOLFILE, stack->path, type ? type : "features/selinux",
             stack->path);
    check_equal(volfile_parse(text, strlen(text), error, &volfile), 0);
    check_equal(graph_new(volfile, &(struct graph_config){ .uuid = "test" }, &stack->graph), 0);
    check_equal(graph_init(stack->graph), 0);
    check_equal(graph_start(stack->graph), 0);
    stack->root = inode_get(stack->graph->inodes, &gfid_root);
    stack->fd = fd_new(NULL, O_RDWR, 1);
    check_equal(STACK_CALL(stack, create, .parent = stack->root, .name = "f", .fd = stack->fd,
                           .flags = O_RDWR, .mode = 0644, .xdata = stack_new_gfid(stack)),
                0);
    stack->file = inode_ref(stack->fd->inode);
}

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
    (void)st, (void)flag, (void)ftw;
    return remove(path);
}

void stack_close(struct stack *stack)
{
    fop_reply_fini(stack->op, &stack->reply);
    while (stack->dict_count > 0)
        dict_unref(stack->dicts[--stack->dict_count]);
    client_unref(stack->call.client);
    fd_unref(stack->fd);
    inode_unref(stack->file);
    inode_unref(stack->root);
    graph_stop(stack->graph);
    graph_free(stack->graph);
    check_equal(nftw(stack->path, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

int stack_call(struct stack *stack, const char *op, const void *args)
{
    fop_reply_fini(stack->op, &stack->reply);
    for (stack->op = 0; strcmp(fop_info[stack->op].name, op) != 0;)
        stack->op++;
    return fop_call(stack->graph->top, &stack->call, stack->op, args, &stack->reply);
}

static struct dict *own(struct stack *stack, struct dict *dict)
{
    check(dict && stack->dict_count < ARRAY_SIZE(stack->dicts));
    stack->dicts[stack->dict_count++] = dict;
    return dict;
}

struct dict *stack_number(struct stack *stack, const char *key, int64_t value)
{
    struct dict *dict = own(stack, dict_new());

    check_equal(dict_set_int(dict, key, value), 0);
    return dict;
}

struct dict *stack_text(struct stack *stack, const char *key, const char *value)
{
    struct dict *dict = own(stack, dict_new());

    check_equal(dict_set_str(dict, key, value), 0);
    return dict;
}

struct dict *stack_counter(struct stack *stack, const char *key, int32_t delta)
{
    const uint32_t words[3] = { htobe32((uint32_t)delta) };
    struct dict *dict = own(stack, dict_new());

    check_equal(dict_set_bytes(dict, key, words, sizeof(words)), 0);
    return dict;
}

struct dict *stack_new_gfid(struct stack *stack)
{
    return own(stack, gfid_request());
}

int stack_write(struct stack *stack, const char *text, uint64_t offset, uint32_t flags,
                struct dict *xdata)
{
    struct writev_args in = { .fd = stack->fd, .offset = offset, .flags = flags, .xdata = xdata };

    payload_add_borrowed(&in.payload, (char *)text, (uint32_t)strlen(text));
    return stack_call(stack, "writev", &in);
}

struct dict *stack_reply_xdata(struct stack *stack)
{
    return *fop_reply_xdata(stack->op, &stack->reply);
}

int64_t stack_reply_number(struct stack *stack, const char *key)
{
    int64_t value = 0;

    check_equal(dict_get_int(stack_reply_xdata(stack), key, &value), 0);
    return value;
}

size_t stack_count(const struct stack *stack, const char *pattern)
{
    char path[512];
    glob_t found = { 0 };

    snprintf(path, sizeof(path), "%s/%s", stack->path, pattern);
    size_t count = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    globfree(&found);
    return count;
}
