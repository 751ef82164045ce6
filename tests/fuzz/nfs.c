/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The NFS server's decoders. The first byte selects a program and the second a procedure, whose
 * arguments must survive a round trip. The rest is also read as a handle, as a lock manager's reply
 * and as a value of nfs.export-dir. */
#include "small_stack.h"
#include "xlators/nfs/server/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool recode(xdrproc_t codec, struct reader r, struct writer *w)
{
    union nfs_args args;
    size_t bytes = reader_left(&r);

    memset(&args, 0, sizeof(args));
    bool is_valid = nfs_decode(&r, codec, &args) == 0;
    if (is_valid) {
        nfs_encode(w, codec, &args);
        assert(writer_ok(w) && w->used == bytes - reader_left(&r));
    }
    xdr_free(codec, &args);
    return is_valid;
}

static void round_trip(xdrproc_t codec, struct reader r)
{
    uint32_t room[2][16];
    struct writer first = writer_into(room[0], sizeof(room[0]));
    struct writer second = writer_into(room[1], sizeof(room[1]));

    if (codec && recode(codec, r, &first)) {
        bool is_valid = recode(codec, reader_of(first.data, first.used), &second);
        assert(is_valid && memcmp(first.data, second.data, first.used) == 0);
    }
    writer_fini(&first);
    writer_fini(&second);
}

static void parse_directories(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup((const char *)data, size);
    struct option_pair pair = { "nfs3.v.export-dir", text };
    AUTO(nfs_rules) rules = NULL;

    if (nfs_rules_new(&(struct option_set){ &pair, 1 }, "v", &rules) < 0)
        return;
    for (unsigned i = 0; i < rules->directory_count; i++) {
        const char *path = rules->directories[i].path;
        assert(!strstr(path, "//") && !strstr(path, "/../"));
        assert(strcmp(nfs_rules_directory(rules, path)->path, path) == 0);
    }
}

static void parse_access_files(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup((const char *)data, size);
    char error[NFS_TABLE_ERROR_SIZE];
    AUTO(nfs_table) exports = NULL;
    AUTO(nfs_table) netgroups = NULL;

    if (nfs_table_parse("", text, error, &netgroups) < 0)
        assert(*error);
    if (nfs_table_parse(text, "", error, &exports) < 0)
        return;
    for (size_t i = 0; i < exports->count; i++)
        assert(*exports->entries[i].path == '/' && *exports->entries[i].client);
}

static int one_input(const uint8_t *data, size_t size)
{
    static const struct nfs_program *const programs[] = { &nfs3_program,    &nfsacl_program,
                                                          &mount_program,   &nlm_program,
                                                          &rquota1_program, &rquota2_program };
    struct nfs_handle handle;

    if (size < 3)
        return 0;
    const struct nfs_program *program = programs[data[0] % ARRAY_SIZE(programs)];
    size_t bytes = size - 2;
    AUTO_FREE uint8_t *body = malloc(bytes);
    assert(body);
    memcpy(body, data + 2, bytes);
    round_trip(program->procedures[data[1] % program->count].codec, reader_of(body, bytes));
    round_trip(CODEC(nlm_result), reader_of(body, bytes));
    if (nfs_handle_parse(body, bytes, &handle) == 0)
        assert(bytes == sizeof(handle));
    parse_directories(body, bytes);
    parse_access_files(body, bytes);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
