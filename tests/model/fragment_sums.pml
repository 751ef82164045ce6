/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One stripe of a dispersed file, with a checksum for each fragment, as in sums.pml. The stripe is
 * overwritten once. The write is synced, or rolled back from the undo logs, and the pool may lose
 * power before the tables are synced. A fragment holds the number of its write, or GARBAGE. */
#ifndef K
#define K 4
#endif
#ifndef N
#define N 6
#endif
#ifndef UNDO_SUMS /* the undo log saves and restores a sum with its bytes */
#define UNDO_SUMS 1
#endif
#ifndef AGREEMENT_FIRST /* in doubt, K + 1 fragments that agree outrank K that match */
#define AGREEMENT_FIRST 1
#endif
#ifndef ANY_K /* in doubt, any K fragments decide what nothing else does */
#define ANY_K 1
#endif
#define GARBAGE 2
#define NONE 3

byte data[N], sum[N];
byte b, right, present = N, agreeing, matching, value = NONE;
bit in_doubt, is_damaged;

/* Decodes the first K fragments that pass the test. */
inline decode(test)
{
    matching = 0;
    value = right;
    for (b : 0 .. present - 1) {
        if
        :: matching < K && (test) -> matching++; value = (data[b] == right -> value : GARBAGE)
        :: else
        fi
    }
    value = (matching == K -> value : NONE)
}

active proctype stripe()
{
    byte bad;

    select (bad : 0 .. N - 1);
    select (present : K .. N);
    if :: data[bad] = GARBAGE; is_damaged = 1 :: skip fi;
    if
    :: printf("Write 1 is rolled back\n");
        for (b : 0 .. N - 1) { sum[b] = (UNDO_SUMS -> sum[b] : data[b]) }
    :: printf("Write 1 is synced\n");
        right = 1;
        is_damaged = 0;
        for (b : 0 .. N - 1) { data[b] = 1; sum[b] = 1 }
        if :: data[bad] = 0; is_damaged = 1 :: data[bad] = GARBAGE; is_damaged = 1 :: skip fi;
        if
        :: printf("Power of the pool is cut\n");
            in_doubt = 1;
            for (b : 0 .. N - 1) { if :: sum[b] = 0 :: skip fi }
        :: skip
        fi
    fi;

    for (b : 0 .. present - 1) { agreeing = agreeing + (data[b] == right) }
    decode(data[b] == sum[b]);
    value = (agreeing > K && (value == NONE || AGREEMENT_FIRST && in_doubt) -> right : value);
    if :: value == NONE && in_doubt && ANY_K -> decode(1) :: else fi;

    bit is_unconfirmed = in_doubt && is_damaged && agreeing <= K;
    bit is_readable = value != NONE || agreeing < K || is_unconfirmed;
    bit is_right = value == NONE || value == right || is_unconfirmed;

    assert(is_readable);
    assert(is_right)
}
