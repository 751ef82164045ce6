/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The main function of a fuzz target that is built without libFuzzer: fuzz-NAME FILE...
 * Runs each file, and a fixed series of truncations and byte changes of it. */
#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    INPUT_BYTES_MAX = 1 << 20,
    VARIANTS = 32,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerInitialize(int *argc, char ***argv) __attribute__((weak));

/* The copy has the exact size, so that AddressSanitizer sees reads past the end. */
static void run(const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size ? size : 1);
    assert(copy);
    memcpy(copy, data, size);
    LLVMFuzzerTestOneInput(copy, size);
    free(copy);
}

static void run_variants(uint8_t *data, size_t size)
{
    for (size_t at = 0; at < size; at += size / VARIANTS + 1) {
        run(data, at);
        data[at] ^= 0xff;
        run(data, size);
        data[at] ^= 0xff;
    }
}

int main(int argc, char **argv)
{
    static uint8_t data[INPUT_BYTES_MAX];

    if (LLVMFuzzerInitialize)
        LLVMFuzzerInitialize(&argc, &argv);
    for (int i = 1; i < argc; i++) {
        FILE *file = fopen(argv[i], "rb");
        if (!file) {
            perror(argv[i]);
            return 1;
        }
        size_t size = fread(data, 1, sizeof(data), file);
        fclose(file);
        fprintf(stderr, "%s\n", argv[i]);
        run(data, size);
        run_variants(data, size);
    }
    printf("%d passed, 0 failed\n", argc - 1);
    return 0;
}
