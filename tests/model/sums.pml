/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One block of a replicated file, and its checksum in a table that fsync leaves out. One disk may
 * return damage. replica.pml covers the marks, so each operation is one step here.
 *
 * A block has two halves. Each holds the number of the write that made it, or GARBAGE. A sum is
 * the value that it was made from. Sets of bricks are bit masks. */
#ifndef COPIES /* 2 stands for a set with an arbiter */
#define COPIES 3
#endif
#ifndef WRITES
#define WRITES 2
#endif
#ifndef FAULTS /* power cuts, writers that die, outages and replaced bricks */
#define FAULTS 1
#endif
#define CHANGED 1    /* also the place where a misdirected write lands */
#define LOST 2       /* also the place where it should have landed */
#define READ_ERROR 4
#define TABLE 8      /* the same in the table */
#ifndef DAMAGE
#define DAMAGE 15
#endif

#ifndef LATE /* an overwrite's sum waits in memory, bricks are killed, and clients read on leases */
#define LATE 0
#endif

#ifndef SHOWS_LATE /* the holder of a lease sees the sums that wait */
#define SHOWS_LATE 1
#endif
#ifndef TABLE_FIRST /* the table is synced before a dirty mark is cleared */
#define TABLE_FIRST 1
#endif
#ifndef KEEP_MARKS /* the marks of an unfinished burst stay until its blocks are settled */
#define KEEP_MARKS 1
#endif
#ifndef CHECK_REST /* a partial write makes no sum for a block that mismatches */
#define CHECK_REST 1
#endif
#ifndef SUM_OR_FAIL /* a brick that cannot store a sum fails the write */
#define SUM_OR_FAIL 1
#endif
#ifndef PAIR_FIRST /* two equal current copies outrank one that matches its sum */
#define PAIR_FIRST 1
#endif
#ifndef ONLY_CURRENT /* a match counts only on a current copy */
#define ONLY_CURRENT 1
#endif
#ifndef WITNESSES /* in doubt, two equal demoted copies outrank a source that mismatches */
#define WITNESSES 1
#endif
#ifndef LAST_RESORT /* in doubt, the ranking decides what nothing else does */
#define LAST_RESORT 1
#endif
#ifndef ONLY_IN_DOUBT /* and never otherwise */
#define ONLY_IN_DOUBT 1
#endif
#ifndef READS_SETTLE /* in doubt, a reader settles a block even if it matches */
#define READS_SETTLE 1
#endif
#ifndef NO_DEMOTION /* a burst on a file in doubt demotes no copy for its rank among equals */
#define NO_DEMOTION 1
#endif
#ifndef STABLE /* check that a block which has been read stays as it is */
#define STABLE 1
#endif

#define ALL ((1 << COPIES) - 1)
#define BIT(b) (1 << (b))
#define HAS(set, b) (((set) >> (b)) & 1)
#define FIRST(set) ((set) & 1 -> 0 : ((set) & 2 -> 1 : 2))
#define LOW 3
#define HIGH 12
#define WHOLE 15
#define GARBAGE 3
#define UNREADABLE 16
#define NONE 17
#define CURRENT (ALL & ~stale)
#define IS_GOOD(v) ((v) < UNREADABLE && ((v) & LOW) != GARBAGE && (v) >> 2 != GARBAGE && \
                    ((v) & LOW) >= (least & LOW) && ((v) & HIGH) >= (least & HIGH))
#define SET(test) (test(0) | test(1) << 1 | (COPIES == 3 && test(2)) << 2)
#define MATCHES(b) (data[b] == sum[b])
#define GOOD(b) IS_GOOD(data[b])
#define EQUAL(set, a, b) (HAS(set, a) && HAS(set, b) && data[a] == data[b] && data[a] != UNREADABLE)
#define PAIR(set) (EQUAL(set, 0, 1) || EQUAL(set, 0, 2) -> data[0] : \
                   (EQUAL(set, 1, 2) -> data[1] : NONE))
#define READABLE(b) (data[b] != UNREADABLE)
#define BEST(set) FIRST(((set) & ~interrupted -> (set) & ~interrupted : (set)))

byte data[3], sum[3];           /* as the brick reads them */
byte disk_data[3], disk_sum[3]; /* what a power cut leaves */
byte table[3];                  /* with LATE: what a kill leaves of the sum */
byte stale, unfilled, interrupted;
bit is_dirty, in_doubt;

/* The checker's own. */
byte bad, older_data, older_sum; /* the bad disk, and what it held before its last write */
byte least, synced, holders;     /* the oldest right value, now and once its holders lose power */
byte seen = NONE, writes, faults;
bit is_damaged;
byte b, reach, part, value, next;

inline store_data(i)
{
    older_data = (DAMAGE & LOST && !is_damaged && i == bad && disk_data[i] != data[i] -> disk_data[i] : older_data);
    disk_data[i] = data[i]
}

inline store_late(i)
{
    table[i] = (LATE -> sum[i] : 0)
}

inline store_sum(i)
{
    store_late(i);
    older_sum = (DAMAGE & TABLE && !is_damaged && i == bad && disk_sum[i] != sum[i] -> disk_sum[i] : older_sum);
    disk_sum[i] = sum[i]
}

/* Nothing is promised for a block in doubt whose right value no second copy confirms. */
inline stop_if_unconfirmed()
{
    if
    :: is_damaged && in_doubt && PAIR(SET(GOOD) & ~unfilled & (NO_DEMOTION -> CURRENT : ALL)) == NONE ->
        goto end
    :: else
    fi
}

inline settle()
{
    reach = SET(MATCHES) & (ONLY_CURRENT -> CURRENT : ALL);
    value = (PAIR_FIRST -> PAIR(CURRENT) : NONE);
    value = (value == NONE && reach -> data[BEST(reach)] : value);
    value = (value == NONE -> PAIR(CURRENT) : value);
    value = (value == NONE && WITNESSES && in_doubt -> PAIR(stale & ~unfilled) : value);
    reach = (LAST_RESORT && (in_doubt || !ONLY_IN_DOUBT) -> CURRENT & SET(READABLE) : 0);
    value = (value == NONE && reach -> data[BEST(reach)] : value);
    for (b : 0 .. COPIES - 1) {
        if
        :: value != NONE && HAS(CURRENT, b) -> data[b] = value; sum[b] = value; store_late(b)
        :: else
        fi
    }
}

inline check_value()
{
    bit is_readable = value != NONE || is_damaged && !(CURRENT & ~BIT(bad));
    bit is_right = value == NONE || IS_GOOD(value);
    bit is_stable = !STABLE || value == NONE || seen == NONE || value == seen;

    assert(is_readable);
    assert(is_right);
    assert(is_stable);
    is_readable = 0; is_right = 0; is_stable = 0
}

inline write_copy(gets_sum)
{
    next = (data[b] == UNREADABLE && part != WHOLE -> UNREADABLE
                                                    : data[b] & WHOLE & ~part | writes * 5 & part);
    sum[b] = (gets_sum && (part == WHOLE || MATCHES(b) || !CHECK_REST && READABLE(b)) -> next : sum[b]);
    data[b] = next;
    if :: part != WHOLE -> store_late(b) :: else fi
}

inline begin_write()
{
    writes++;
    if :: part = WHOLE :: part = LOW :: writes > 1 -> part = HIGH fi;
    if
    :: in_doubt && CURRENT & ~interrupted -> stale = stale | interrupted
    :: in_doubt && !(CURRENT & ~interrupted) && !NO_DEMOTION -> stale = ALL & ~BIT(FIRST(CURRENT))
    :: else
    fi;
    is_dirty = 1;
    seen = NONE
}

inline write()
{
    begin_write();
    if
    :: reach = ALL
    :: faults < FAULTS ->
        faults++;
        select (b : 0 .. COPIES - 1);
        reach = (CURRENT == BIT(b) -> ALL : ALL & ~BIT(b))
    fi;
    printf("Write %d of part %d reaches %d\n", writes, part, reach);
    if :: value = 1 :: !SUM_OR_FAIL -> value = 0 fi;
    for (b : 0 .. COPIES - 1) {
        if :: HAS(reach, b) -> write_copy(value) :: else fi
    }
    stale = stale | ALL & ~reach;
    least = least & ~part | writes * 5 & part;
    holders = CURRENT
}

inline die_in_write()
{
    faults++;
    begin_write();
    for (b : 0 .. COPIES - 1) {
        if :: write_copy(1) :: write_copy(0) :: skip fi
    }
    printf("Write %d of part %d is interrupted\n", writes, part);
    in_doubt = 1
}

inline sync_copies(with_table)
{
    for (b : 0 .. COPIES - 1) {
        store_data(b);
        if :: with_table -> store_sum(b) :: else fi
    }
    synced = least;
    holders = 0
}

inline crash(loses_power)
{
    faults++;
    if :: reach = ALL :: reach = 1 :: reach = 2 :: COPIES == 3 -> reach = 4 fi;
    printf("Bricks %d are killed; with their power: %d\n", reach, loses_power);
    for (b : 0 .. COPIES - 1) {
        if
        :: HAS(reach, b) && !loses_power -> sum[b] = table[b]
        :: HAS(reach, b) && loses_power ->
            if :: data[b] != disk_data[b] -> store_data(b) :: data[b] = disk_data[b] fi;
            if :: sum[b] != disk_sum[b] -> store_sum(b) :: sum[b] = disk_sum[b] fi;
            store_late(b)
        :: else
        fi
    }
    holders = (loses_power -> holders & ~reach : holders);
    least = (holders -> least : synced);
    seen = NONE;
    if
    :: is_dirty && CURRENT & ~reach && !in_doubt -> stale = stale | reach
    :: is_dirty && holders && loses_power -> stale = stale | reach
    :: is_dirty && !(holders && loses_power) && (in_doubt || !(CURRENT & ~reach)) ->
        interrupted = interrupted | reach;
        in_doubt = 1
    :: !is_dirty
    fi
}

inline damage()
{
    if
    :: DAMAGE & CHANGED && data[bad] == disk_data[bad] -> data[bad] = data[bad] | LOW
    :: DAMAGE & LOST && data[bad] == disk_data[bad] -> data[bad] = older_data
    :: DAMAGE & READ_ERROR && data[bad] == disk_data[bad] -> data[bad] = UNREADABLE
    :: DAMAGE & TABLE && sum[bad] == disk_sum[bad] ->
        if :: sum[bad] = older_sum :: sum[bad] = NONE fi;
        disk_sum[bad] = sum[bad];
        store_late(bad);
        goto damaged
    fi;
    disk_data[bad] = data[bad];
damaged:
    printf("Damage on %d leaves data %d, sum %d\n", bad, data[bad], sum[bad]);
    is_damaged = 1;
    older_data = 0;
    older_sum = 0
}

inline read()
{
    if
    :: in_doubt -> b = BEST(CURRENT)
    :: else -> select (b : 0 .. COPIES - 1); b = (HAS(CURRENT, b) -> b : FIRST(CURRENT))
    fi;
    if
    :: LATE && !in_doubt && data[b] == (SHOWS_LATE -> sum[b] : table[b]) -> value = data[b]
    :: MATCHES(b) && !(READS_SETTLE && in_doubt) -> value = data[b]
    :: else -> settle()
    fi;
    printf("Read of the block returns %d\n", value);
    check_value();
    seen = (STABLE -> value : NONE)
}

inline heal()
{
    settle();
    printf("Heal of the block chooses %d\n", value);
    check_value();
    if
    :: value != NONE ->
        for (b : 0 .. COPIES - 1) { data[b] = value; sum[b] = value; store_late(b) }
        least = value;
        sync_copies(TABLE_FIRST);
        stale = 0; unfilled = 0; interrupted = 0; is_dirty = 0; in_doubt = 0
    :: else
    fi
}

inline replace_brick()
{
    faults++;
    select (b : 0 .. COPIES - 1);
    if
    :: CURRENT != BIT(b) ->
        printf("Brick %d is replaced\n", b);
        data[b] = 0; sum[b] = 0; disk_data[b] = 0; disk_sum[b] = 0; table[b] = 0;
        stale = stale | BIT(b); unfilled = unfilled | BIT(b); holders = holders & ~BIT(b);
        least = (holders -> least : synced);
        seen = NONE
    :: else
    fi
}

active proctype block()
{
    if :: DAMAGE -> select (bad : 0 .. COPIES - 1) :: else fi;
    do
    :: atomic {
            if
            :: writes < WRITES -> write()
            :: writes < WRITES && faults < FAULTS -> die_in_write()
            :: least != synced -> printf("Sync of the data\n"); sync_copies(0)
            :: is_dirty && !(in_doubt && KEEP_MARKS) ->
                printf("End of the burst\n");
                sync_copies(TABLE_FIRST);
                is_dirty = 0; in_doubt = 0; interrupted = 0
            :: faults < FAULTS -> crash(1)
            :: LATE && faults < FAULTS -> crash(0)
            :: LATE -> select (b : 0 .. COPIES - 1); store_late(b)
            :: faults < FAULTS -> replace_brick()
            :: !is_damaged -> damage()
            :: true -> read() /* or its first `else` would depend on the other options */
            :: stale || in_doubt -> heal()
            fi;
            b = 0; reach = 0; part = 0; value = 0; next = 0;
            stop_if_unconfirmed()
        }
    od;
end:
    skip
}
