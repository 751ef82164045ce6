/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When the world is loud, prints each request that a brick serves. It sits between the gate and the
 * brick's top translator by way of the linker, so that the volfiles stay glusterd's. */
#include "trace.h"

#include <endian.h>

#include "fop/fop_codec.h"
#include "hosts.h"
#include "xlators/cluster/disperse/disperse.h"

typeof(fop_call) __wrap_fop_call, __real_fop_call;

unsigned served[FOP_COUNT];
void (*before_serving)(const struct call *call, enum fop op, const void *args);

static void print_marks(FILE *out, const struct dict *dict)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; dict && (key = dict_at(dict, i, &value)); i++) {
        int32_t counts[3];
        uint64_t size;
        if (strcmp(key, "trusted.glusterfs.shard.file-size") == 0 && value->bytes >= sizeof(size))
            fprintf(out, " size=%#llx",
                    (unsigned long long)be64toh(*(uint64_t *)memcpy(&size, value->data, 8)));
        uint64_t words[2];
        if (marks_is_key(key) && words_get(dict, key, words, sizeof(words)) == 0 &&
            (words[0] | words[1]))
            fprintf(out, " %s=%llx/%llx", key + strlen(FRAGMENT_PREFIX),
                    (unsigned long long)words[0], (unsigned long long)words[1]);
        if (strncmp(key, "trusted.afr.", 12) != 0 || value->bytes != sizeof(counts))
            continue;
        memcpy(counts, value->data, sizeof(counts));
        if (counts[0] | counts[1] | counts[2])
            fprintf(out, " %s=%d/%d/%d", key + 12, (int32_t)be32toh(counts[0]),
                    (int32_t)be32toh(counts[1]), (int32_t)be32toh(counts[2]));
    }
}

static void print_details(FILE *out, enum fop op, const void *args, const union fop_reply *reply)
{
    const struct inodelk_args *lock = args;
    char gfid[UUID_TEXT_SIZE];
    struct undo_request undo;

    if (undo_request_get(*fop_args_xdata(op, args), &undo) == 0 && undo.step >= UNDO_CHANGE)
        fprintf(out, " undo %d: %llx+%d to %llx", (int)undo.step, (unsigned long long)undo.version,
                (int)undo.number, (unsigned long long)undo.next_version);
    if (op == FOP_LOOKUP) {
        fprintf(out, " = %.4s %o", gfid_format(&reply->lookup.stat.gfid, gfid),
                reply->lookup.stat.mode);
        print_marks(out, reply->lookup.xdata);
    } else if (op == FOP_XATTROP || op == FOP_FXATTROP) {
        print_marks(out, op == FOP_XATTROP ? ((const struct xattrop_args *)args)->dict
                                           : ((const struct fxattrop_args *)args)->dict);
        fputs(" ->", out);
        print_marks(out, op == FOP_XATTROP ? reply->xattrop.dict : reply->fxattrop.dict);
    } else if (op == FOP_STAT || op == FOP_FSTAT) {
        print_marks(out, *fop_reply_xdata(op, reply));
    } else if (op == FOP_WRITEV) {
        const struct writev_args *in = args;
        fprintf(out, " %llu+%u", (unsigned long long)in->offset, (unsigned)in->payload.bytes);
    } else if (op == FOP_FTRUNCATE) {
        fprintf(out, " %llu", (unsigned long long)((const struct ftruncate_args *)args)->offset);
    } else if (op == FOP_INODELK) {
        fprintf(out, " %s %s", lock->domain, lock->type == RANGE_UNLOCK ? "unlock" : "lock");
    } else if (op == FOP_RENAME) {
        fprintf(out, " to %s", ((const struct rename_args *)args)->newname);
    } else if (op == FOP_LINK) {
        fprintf(out, " as %s", ((const struct link_args *)args)->newname);
    } else if (op == FOP_READDIRP) {
        for (const struct dirent_entry *at = reply->readdirp.entries.first; at; at = at->next)
            fprintf(out, " %s=%o", at->name, at->stat->mode);
    } else if (op == FOP_ENTRYLK) {
        const struct entrylk_args *in = args;
        fprintf(out, " %s %s", in->domain, in->cmd == 1 ? "unlock" : "lock");
    } else if (op == FOP_IPC) {
        fprintf(out, " %d", ((const struct ipc_args *)args)->op & 0xff);
    }
}

request_fn *request_hook;

int request_serve(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    return __real_fop_call(xl, call, op, args, reply);
}

int __wrap_fop_call(struct xlator *xl, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const bool is_request = call->client && xl->name[0] == '/';

    served[op] += is_request;
    if (is_request && before_serving)
        before_serving(call, op, args);
    int ret = (is_request && request_hook ? request_hook : request_serve)(xl, call, op, args,
                                                                          reply);
    if (!world_is_loud || !is_request || ret == -FOP_LATER)
        return ret;

    const struct inode *inode = fop_subject(op, args);
    const char *name = fop_subject_name(op, args);
    if (!inode && op == FOP_LOOKUP)
        inode = ((const struct lookup_args *)args)->parent;
    char gfid[UUID_TEXT_SIZE], details[256] = "";
    FILE *out = fmemopen(details, sizeof(details) - 1, "w");
    print_details(out, op, args, reply);
    fclose(out);
    tell("  for %s: %s %.4s%s%s%s: %s", strrchr(call->client->address, '.') + 1, fop_info[op].title,
         inode ? gfid_format(&inode->gfid, gfid) : "-", name ? "/" : "", name ? name : "", details,
         ret < 0 ? strerrorname_np(-ret) : "ok");
    return ret;
}
