/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The bricks' records of changed ranges (docs/spec/mortar-ranges.md), for replica.pml with RANGES=1.
 * Self-heal still copies everything here. It asserts that the records cover every difference
 * whenever it would rely on them. */
#if RANGES
byte recorded;  /* the bricks that have a record */
byte record[3]; /* the pages in it */
byte head;      /* the pages of early writes */
byte unaware;   /* the bricks that other software has served, which notes nothing */

#define ACCUSING ((blame[0] != 0) | (blame[1] != 0) << 1 | (blame[2] != 0) << 2)
#define MARKED (DIRTY | demoted | ACCUSING)
#define KEEP_RECORD(b, set) record[b] = record[b] * IN(set, b)
#define NOTE_PAGES(b, set) record[b] = record[b] | IN(recorded & ~unaware & (set), b) * BIT(writes)
#define NOTE_HEAL(b, set) record[b] = record[b] | IN(recorded & (set), b) * (copy[b] ^ pages)
#define LOST_RECORDS ((DIRTY | ACCUSING) & ~recorded)
#define UNEXPLAINED (demoted & ~(REGIONS * recorded))
#define TRUSTS_RECORDS \
    (recorded && !(RANGES_OLD_COPY && (UNEXPLAINED | unfilled)) && !IN(BLAMED_BY(ALL), chosen) && \
     !(LOST_RECORDS & ACCUSING) && \
     !(RANGES_FINISHED && LOST_RECORDS && \
       (DIRTY & ~LOST_RECORDS || LOST_RECORDS & ~blame[chosen])))
#define COVERED (record[0] | record[1] | record[2] | (RANGES_HEAD && LOST_RECORDS) * head)

/* Before a pre-op on these bricks. */
#define begin_records(set) recorded = recorded | (set) & ~MARKED
#define note_write(set) EACH(NOTE_PAGES, set)
#define note_heal(set) EACH(NOTE_HEAL, set)
#define forget_records(set) recorded = recorded & ~(set)
#define end_clean_records() \
    recorded = recorded & MARKED & ~(REGIONS_EPOCH * unaware); KEEP_RECORD(0, recorded); \
    KEEP_RECORD(1, recorded); KEEP_RECORD(2, recorded)
/* After a power loss, which has taken `lost` of the `unsynced` pages. A region map outlasts it,
 * unless it has been removed. It may lack a write into a hole that is lost too. */
#define restore_record(b, unsynced, lost) \
    if \
    :: forget_records(BIT(b)) \
    :: REGIONS -> record[b] = record[b] & ~(REGIONS_FIRST -> lost : unsynced) \
    :: REGIONS && OTHER_SERVERS -> unaware = unaware | BIT(b) \
    fi
#define check_records() \
    assert(!TRUSTS_RECORDS || !((copy[0] ^ copy[1] | copy[1] ^ copy[2]) & ~COVERED))
/* After an fsync in a burst. Rounds are atomic here, so the cut and its settling are one step. */
#define cut_records() \
    EACH(KEEP_RECORD, \
        ALL * !(ok && (!RANGES_CUT || (members & burst_sources) == ALL && !was_dirty)))
#else
#define begin_records(set) skip
#define note_write(set) skip
#define note_heal(set) skip
#define forget_records(set) skip
#define end_clean_records() skip
#define restore_record(b, unsynced, lost) skip
#define check_records() skip
#define cut_records() skip
#endif
