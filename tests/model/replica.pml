/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The replica protocol (docs/spec/mortar-replication.md) for one file on three bricks, with two
 * clients, a healer, an administrator and power losses. tests/model/check.py runs it.
 *
 * Each write goes to a page of its own, so a copy is a set of writes; write 0 was synced before the
 * run. Sets of bricks and of writes are bit masks. The network has no state: each round of requests
 * reaches any subset of the bricks, and any of the replies may be lost. A round is atomic, because
 * the bricks' locks keep other rounds away. For the same reason one burst is open at a time; what
 * an older burst still does on bricks that a newer one has not locked commutes with the newer. */
#include "rules.pml"

#define ALL 7
#define NOBODY 2
#define SLOW 2
#define BIT(b) (1 << (b))
#define IN(set, b) (((set) >> (b)) & 1)
#define COUNT(set) (IN(set, 0) + IN(set, 1) + IN(set, 2))
#define EACH(macro, x) d_step { macro(0, x); macro(1, x); macro(2, x) }
#define SET_OF(macro, x) ((macro(0, x)) | (macro(1, x)) << 1 | (macro(2, x)) << 2)

/* --- bricks ----------------------------------------------------------------------------------- */
byte copy[3], disk[3]; /* in the page cache, and what of it is durable */
byte blame[3];         /* whom each brick blames; durable */
byte abandoned;        /* bricks with the dirty mark of a burst that did not finish; durable */
byte demoted, interrupted, unfilled;
byte locked[2];        /* bricks that have each client's application lock */
byte refusing;         /* bricks that took client 0's lock away and refuse its descriptor */

/* --- the open burst --------------------------------------------------------------------------- */
byte owner = NOBODY;
byte members, marked, burst_sources, burst_blamed, burst_unfilled, burst_writes;
bit is_covered; /* a shared sync has covered all its writes */

/* --- each client's suspended burst ------------------------------------------------------------ */
byte kept_marks[2], kept_locks[2], kept_writes[2];
bit kept_covered[2];
bit was_dirty; /* the open burst has found marks that no suspended lock explains */

/* --- what applications were told -------------------------------------------------------------- */
byte synced = 1;   /* must survive everything */
byte intact;       /* acknowledged since the last power loss: every read must have them */
byte acknowledged;
byte refused;      /* written by client 0 after client 1 got the lock */
bit has_locked, is_fenced;

byte faults, writes, suspensions, power_losses, replacements, audited;
byte size_order;   /* whether writes keep the file's size, grow it or shrink it */
bit has_old_graph;

/* Scratch values; zero between steps. */
byte reached, replied, sources, preferred, chosen, pages, ok;

hidden byte i, j, unblamed, best, weight[3]; /* within rank_copies */

#define KEPT (kept_marks[0] | kept_marks[1])
#define DIRTY (abandoned | marked | KEPT)
#define IS_WHOLE(client) (!kept_marks[client] || kept_locks[client] == ALL)
/* Suspended bursts count as unfinished unless all bricks show that every mark has its lock. */
#define UNFINISHED \
    (reached == ALL && !abandoned && IS_WHOLE(0) && IS_WHOLE(1) -> 0 : abandoned | KEPT)
#define QUORUM_WITH(set, out) \
    (COUNT((set) & ~(out)) >= 2 || (((set) & ~(out)) && ((set) | (out)) == ALL))
#define QUORUM(set) QUORUM_WITH(set, unfilled)
#define VIABLE(set) \
    (((set) & burst_sources) && QUORUM_WITH(set, (CONFIRM -> unfilled : burst_unfilled)))
#define BLAMED_BY(set) \
    (IN(set, 0) * blame[0] | IN(set, 1) * blame[1] | IN(set, 2) * blame[2])
#define ACCUSERS(b) (IN(blame[0], b) | IN(blame[1], b) << 1 | IN(blame[2], b) << 2)
#define SIZE(b) (size_order == 0 -> 0 : (size_order == 1 -> copy[b] : 15 - copy[b]))

#include "ranges.pml"

mtype = { Open, Write, Share, Close, Read, Fsync, Lock, Relock, Heal, Fill, Replace, Power,
          Suspend, Resume, Early };

inline end_step(step)
{
    d_step {
        printf("%e on %d: ok %d, copies %d %d %d, blame %d %d %d, dirty %d, demoted %d, ", step,
               reached, ok, copy[0], copy[1], copy[2], blame[0], blame[1], blame[2], DIRTY, demoted);
        printf("unfilled %d, burst %d on %d, locks %d %d, synced %d\n", unfilled, owner, members,
               locked[0], locked[1], synced);
        end_clean_records();
        reached = 0; replied = 0; sources = 0; preferred = 0; chosen = 0; pages = 0; ok = 0
    }
}

inline choose_subset(result, from)
{
    if
    :: IN(from, 0) && IN(from, 1) -> result = 3
    :: IN(from, 0) && IN(from, 2) -> result = 5
    :: IN(from, 1) && IN(from, 2) -> result = 6
    :: IN(from, 0) -> result = 1
    :: IN(from, 1) -> result = 2
    :: IN(from, 2) -> result = 4
    :: (from) == ALL -> result = ALL
    :: result = 0
    fi
}

/* The bricks that a round of requests reaches. Missing any counts as one fault, except for a brick
 * that may be sidelined: each client learns of that, and of its end, at a time of its own. */
inline reach(result, from)
{
    if
    :: result = from
    :: SIDELINE && IN(from, SLOW) -> result = (from) & ~BIT(SLOW)
    :: faults < FAULTS -> choose_subset(result, from); faults = faults + (result != (from))
    fi
}

inline choose_brick(result, from)
{
    if :: IN(from, 0) -> result = 0 :: IN(from, 1) -> result = 1 :: IN(from, 2) -> result = 2 fi
}

/* --- which copies count ----------------------------------------------------------------------- */

/* If every copy is blamed, blame that cannot have reached a quorum was never acknowledged. */
inline find_sources(known)
{
    unblamed = known & ~demoted & ~BLAMED_BY(known);
    sources = unblamed;
    for (i : 0 .. 2) {
        j = ACCUSERS(i) & known | ALL & ~known;
        sources = sources | (!unblamed && !QUORUM(j)) * (known & ~demoted & BIT(i))
    }
}

/* The size that most copies have, or else the largest. Without RANK: the largest. */
inline keep_best_size()
{
    best = 0;
    for (i : 0 .. 2) {
        weight[i] = SIZE(i) + 1;
        for (j : 0 .. 2) {
            weight[i] = weight[i] + 32 * (RANK && IN(preferred, j) && SIZE(i) == SIZE(j))
        }
        best = (IN(preferred, i) && weight[i] > best -> weight[i] : best)
    }
    for (i : 0 .. 2) {
        preferred = preferred & ~((weight[i] != best) * BIT(i))
    }
}

/* Sets sources and preferred. Without RANK, dirty copies come first whatever else holds. */
inline rank_copies(known)
{
    d_step {
        find_sources(known);
        sources = (FILLED_FIRST && sources & ~unfilled -> sources & ~unfilled : sources);
        j = unblamed & ~DIRTY;
        if
        :: !(DIRTY & sources) -> preferred = sources
        :: DIRTY & sources && RANK && COUNT(j) >= 2 && j & sources -> preferred = j & sources
        :: else ->
            preferred = DIRTY & sources;
            preferred = (RANK && preferred & ~interrupted -> preferred & ~interrupted : preferred)
        fi;
        keep_best_size();
        preferred = (ONE_SURVIVOR && preferred & interrupted -> preferred & -preferred : preferred)
    }
}

/* --- bursts ----------------------------------------------------------------------------------- */

inline abandon_burst()
{
    d_step {
        abandoned = abandoned | marked;
        owner = NOBODY;
        members = 0; marked = 0; burst_sources = 0; burst_blamed = 0; burst_unfilled = 0;
        burst_writes = 0; is_covered = 0; was_dirty = 0
    }
}

#define ADD_BLAME(b, whom) blame[b] = blame[b] | IN(replied, b) * (whom)

/* Blames the bricks that have not replied. ok: the change may be acknowledged. */
inline settle()
{
    ok = VIABLE(replied);
    if
    :: ok && (replied | burst_blamed) != ALL ->
        members = replied;
        reach(replied, members);
        EACH(ADD_BLAME, ALL & ~members);
        burst_blamed = ALL & ~members;
        ok = replied == members
    :: else -> members = replied
    fi;
    if :: !ok -> abandon_burst() :: else fi
}

#define LOCK_STANDS(set) \
    (!LOCK_QUORUM && (set) == ALL && !refusing || QUORUM((set) & locked[0] & ~refusing))

/* The pre-op on the bricks in `reached`. ok: the burst is open. */
inline open_burst(client)
{
    abandon_burst();
    begin_records(reached);
    rank_copies(reached);
    ok = QUORUM(reached) && sources && !(FENCE_SET && LOCKS && client == 0 && !LOCK_STANDS(reached));
    if
    :: ok ->
        owner = client; members = reached; marked = reached;
        burst_sources = sources; burst_unfilled = unfilled;
        was_dirty = (SUSPENSIONS || RANGES) && UNFINISHED;
        chosen = (ADOPT_BLAME -> reached : sources) & ~preferred & ~demoted;
        if
        :: ADOPT && UNFINISHED & sources && chosen ->
            reach(replied, chosen);
            demoted = demoted | replied;
            if
            :: replied == chosen ->
                replied = reached & ~chosen;
                EACH(ADD_BLAME, chosen);
                burst_sources = preferred
            :: else -> ok = 0; abandon_burst()
            fi
        :: else
        fi
    :: else -> abandoned = abandoned | reached
    fi
}

#define MAY_SUSPEND \
    (suspensions < SUSPENSIONS && (members & marked & burst_sources) == ALL && !was_dirty && \
     !unfilled)

inline suspend_burst(client)
{
    suspensions++;
    reach(replied, ALL);
    kept_locks[client] = replied;
    kept_marks[client] = marked; kept_writes[client] = burst_writes;
    kept_covered[client] = is_covered;
    marked = 0;
    abandon_burst()
}

/* The marks that the open burst has not taken over are left to self-heal. */
inline forget_suspended(client)
{
    abandoned = abandoned | kept_marks[client] & ~(owner == client -> marked : 0);
    kept_marks[client] = 0; kept_locks[client] = 0; kept_writes[client] = 0; kept_covered[client] = 0
}

/* A pre-op that adds no mark, on the connections that still have the lock. */
inline resume_burst(who)
{
    chosen = (RESUME_PINNED -> kept_locks[who] : ALL);
    reach(reached, chosen);
    open_burst(who);
    if
    :: ok ->
        burst_sources = (RESUME_READS -> burst_sources : ALL);
        burst_writes = kept_writes[who];
        is_covered = kept_covered[who] && !was_dirty
    :: else
    fi;
    forget_suspended(who)
}

#define SYNC(b, set) disk[b] = (IN(set, b) -> copy[b] : disk[b])

inline sync_burst()
{
    reach(replied, members);
    EACH(SYNC, replied);
    settle()
}

/* --- clients ---------------------------------------------------------------------------------- */

#define APPLY(b, set) copy[b] = copy[b] | IN(set, b) * BIT(writes)
#define SERVING(client) (ALL & ~((client == 0) * refusing))

inline write(client)
{
    writes++;
    is_covered = 0;
    if :: client == 0 && is_fenced -> refused = refused | BIT(writes) :: else fi;
    reach(reached, members & SERVING(client));
    EACH(APPLY, reached);
    note_write(reached);
    if :: replied = reached :: faults < FAULTS -> faults++; replied = 0 fi;
    settle();
    if
    :: ok ->
        assert(!(refused & BIT(writes))); /* a lock has one holder */
        burst_writes = burst_writes | BIT(writes);
        acknowledged = acknowledged | BIT(writes);
        intact = intact | BIT(writes)
    :: else
    fi
}

#if RANGES
/* A write that travels with its pre-op, and whose client then dies. Bricks with marks refuse it. */
inline write_early()
{
    writes++; faults++;
    head = head | BIT(writes);
    choose_subset(reached, ALL);
    begin_records(reached);
    replied = reached & ~MARKED;
    EACH(APPLY, replied);
    note_write(replied);
    abandoned = abandoned | reached
}
#endif

/* From the bricks in `reached`. pages: the acknowledged writes that it finds. */
inline read()
{
    rank_copies(reached);
    assert(sources || reached != ALL); /* no split-brain */
    if
    :: QUORUM(reached) && sources ->
        preferred = (RANK -> preferred : sources);
        choose_brick(chosen, preferred);
        printf("Brick %d of %d serves a read\n", chosen, reached);
        assert(!(synced & ~copy[chosen]));
        assert(!(intact & ~copy[chosen]));
        assert(!(refused & copy[chosen]));
        pages = copy[chosen] & acknowledged
    :: else
    fi
}

/* It must cover what its caller has just read, whoever wrote that. */
inline fsync(client)
{
    if
    :: owner == client -> sync_burst(); cut_records()
    :: else ->
        reach(reached, ALL);
        read();
        if
        :: FSYNC_BURST && DIRTY & reached ->
            open_burst(client);
            if :: ok -> sync_burst() :: else fi
        :: else ->
            ok = QUORUM(reached) && sources;
            EACH(SYNC, reached * ok)
        fi
    fi;
    if
    :: ok ->
        synced = synced | intact | pages | (owner == client -> burst_writes : 0);
        intact = 0
    :: else
    fi
}

/* One sync for all of a client's bursts, on its present connections. It blames nobody. */
inline shared_sync()
{
    reach(replied, ALL);
    EACH(SYNC, replied);
    is_covered = ((SAME_CONNECTION -> replied & members : replied) | burst_blamed) == ALL
}

inline close_burst()
{
    if :: is_covered -> ok = 1 :: else -> sync_burst() fi;
    if
    :: ok ->
        reach(replied, members);
        marked = marked & ~replied;
        abandon_burst()
    :: else
    fi
}

#define MAY_GRANT(set) (QUORUM(set) && (!LOCK_MAJORITY || COUNT(set) >= 2))

/* A brick hands the lock over only when it has ended the holder's connection. */
inline take_lock()
{
    reach(reached, ALL);
    if
    :: MAY_GRANT(reached) ->
        refusing = refusing | reached & locked[0];
        members = (owner == 0 -> members & ~(reached & locked[0]) : members);
        kept_locks[0] = kept_locks[0] & ~(reached & locked[0]);
        locked[0] = locked[0] & ~reached;
        locked[1] = reached;
        ok = 1;
        if
        :: LOCK_BURST && DIRTY & reached ->
            open_burst(1);
            if :: ok -> sync_burst() :: else fi
        :: else
        fi;
        is_fenced = ok;
        locked[1] = locked[1] * ok
    :: else
    fi
}

/* Client 0 takes the free lock, or copies it to bricks that lack it. */
inline copy_lock()
{
    reach(reached, ALL);
    reached = reached | (SIDELINE && SIDELINE_LOCKS && !faults) * BIT(SLOW);
    if
    :: (has_locked -> LOCK_STANDS(reached) : MAY_GRANT(reached) && !locked[1]) ->
        has_locked = 1;
        locked[0] = locked[0] | reached & ~locked[1];
        refusing = refusing & ~locked[0]
    :: else
    fi
}

/* A client that omits the slow brick has lost at most one other. It must be served if a client that
 * omits none would be, and always if nothing has failed before. */
inline survive_second_failure()
{
    if :: reached = ALL :: reached = 5 :: reached = 6 fi;
    rank_copies(reached);
    pages = sources || !faults && !power_losses;
    replied = (LIFT_ON_LOSS && reached != ALL -> reached : reached & ~BIT(SLOW));
    rank_copies(replied);
    replied = (LIFT_ON_NEED && !sources -> reached : replied);
    rank_copies(replied);
    assert(!pages || QUORUM(replied) && sources);
    assert(faults || !has_locked || refusing || QUORUM(replied & locked[0]))
}

proctype client(bit self)
{
end:
    do
    :: atomic {
        owner == NOBODY && writes < WRITES && !kept_marks[self] &&
        (LOCKS -> has_locked : self == 0 || KEPT) ->
        reach(reached, ALL); open_burst(self); end_step(Open)
    }
    :: atomic { owner == self && writes < WRITES -> write(self); end_step(Write) }
    :: atomic { owner == self && !is_covered -> shared_sync(); end_step(Share) }
    :: atomic { owner == self -> close_burst(); end_step(Close) }
    :: atomic { owner == self && faults < FAULTS -> faults++; abandon_burst() }
#if RANGES
    :: atomic {
        self == 0 && owner == NOBODY && !KEPT && writes < WRITES && faults < FAULTS ->
        write_early(); end_step(Early)
    }
#endif
#if SUSPENSIONS
    :: atomic { owner == self && MAY_SUSPEND -> suspend_burst(self); end_step(Suspend) }
    :: atomic { owner == NOBODY && kept_marks[self] -> resume_burst(self); end_step(Resume) }
    :: atomic { kept_marks[self] && faults < FAULTS -> faults++; forget_suspended(self) }
    :: atomic {
        kept_marks[self] && !kept_covered[self] ->
        reach(replied, ALL); EACH(SYNC, replied);
        kept_covered[self] = (replied & kept_locks[self]) == ALL; end_step(Share)
    }
#endif
    :: atomic { self == 1 -> choose_subset(reached, ALL); read(); end_step(Read) }
#if SIDELINE
    :: atomic { self == 1 -> survive_second_failure(); end_step(Read) }
#endif
    :: atomic { owner == self || self == 1 && !kept_marks[1] -> fsync(self); end_step(Fsync) }
    :: atomic {
        LOCKS && self == 1 && has_locked && !is_fenced && !kept_marks[1] ->
        take_lock(); end_step(Lock)
    }
    :: atomic { LOCKS && self == 0 -> copy_lock(); end_step(Relock) }
    /* A client that still has the volfile of one brick writes there alone, and leaves no marks. */
    :: atomic {
        self == 0 && has_old_graph && writes < WRITES ->
        writes++;
        copy[0] = copy[0] | BIT(writes); disk[0] = copy[0];
        synced = synced | BIT(writes)
    }
    od
}

/* --- self-heal -------------------------------------------------------------------------------- */

#define TAKE(b, set) copy[b] = (IN(set, b) -> pages : copy[b])
#define FORGET_BLAME(b, set) blame[b] = blame[b] * !IN(set, b)
#define FORGIVE(b, set) blame[b] = blame[b] & ~(set)
#define IS_NEWEST(b, set) \
    (IN(set, b) && copy[b] >= IN(set, 0) * copy[0] && copy[b] >= IN(set, 1) * copy[1] && \
     copy[b] >= IN(set, 2) * copy[2])

inline heal()
{
    rank_copies(ALL);
    assert(sources); /* no split-brain */
    preferred = (RANK -> preferred : SET_OF(IS_NEWEST, preferred)); /* by ctime */
    choose_brick(chosen, preferred);
    check_records();
    pages = copy[chosen];
    if
    :: RANK && preferred == ALL -> pages = copy[0] & copy[1] | copy[0] & copy[2] | copy[1] & copy[2]
    :: else
    fi;
    assert(!(synced & ~pages));
    assert(!(intact & ~pages));
    assert(!(refused & pages));
    if
    :: /* It is interrupted while it copies. */
        faults < FAULTS -> faults++;
        demoted = demoted | HEAL_DEMOTES * (ALL & ~preferred);
        choose_subset(reached, ALL);
        note_heal(reached);
        EACH(TAKE, reached);
        EACH(SYNC, reached)
    :: /* It repairs one sink only. */
        faults < FAULTS && !abandoned && sources != ALL -> faults++;
        choose_brick(replied, ALL & ~sources);
        note_heal(BIT(replied));
        forget_records(ACCUSERS(replied));
        EACH(TAKE, BIT(replied));
        EACH(SYNC, BIT(replied));
        EACH(FORGIVE, BIT(replied));
        demoted = demoted & ~BIT(replied)
    :: /* It copies, and clears the marks on some bricks or all. */
        EACH(TAKE, ALL);
        EACH(SYNC, ALL);
        reach(replied, ALL);
        EACH(FORGET_BLAME, replied);
        abandoned = abandoned & ~replied;
        demoted = demoted & ~replied;
        interrupted = interrupted & ~replied
    fi
}

#define HAS_WEAK_BLAME(b) (ACCUSERS(b) && !QUORUM_WITH(ACCUSERS(b), 0))
#define PASSES_AUDIT(b) \
    (IN(unfilled, b) && !IN(audited, b) && !IN(demoted, b) && !HAS_WEAK_BLAME(b) && \
     !(ONE_AT_A_TIME && audited) && \
     !(AUDIT_BLAME && (BLAMED_BY(ALL) | demoted) & ~unfilled) && \
     !(AUDIT_DIRTY && DIRTY && COUNT(DIRTY & (~unfilled | BIT(b))) < 2))

inline fill(b)
{
    if
    :: PASSES_AUDIT(b) -> audited = audited | BIT(b); printf("Audit of %d\n", b)
    :: IN(audited, b) -> audited = audited & ~BIT(b); unfilled = unfilled & ~BIT(b); end_step(Fill)
    fi
}

proctype healer()
{
end:
    do
    :: atomic {
        owner == NOBODY && !kept_locks[0] && !kept_locks[1] && DIRTY | demoted | BLAMED_BY(ALL) ->
        forget_suspended(0); forget_suspended(1);
        heal(); end_step(Heal)
    }
    :: atomic { fill(0) }
    :: atomic { fill(1) }
    :: atomic { fill(2) }
    od
}

/* --- the administrator, and power losses ------------------------------------------------------ */

#define DROP(sets, b) sets[0] = sets[0] & ~BIT(b); sets[1] = sets[1] & ~BIT(b)
#define OTHERS(b) (ALL & ~BIT(b))
#define STAYING(b) (OTHERS(b) & ~unfilled)
#define WITNESSES(b) (COUNT(STAYING(b)) == 2 -> STAYING(b) : ALL & ~unfilled)
#define MAY_DROP(b) (STAYING(b) & ~demoted & ~BLAMED_BY(WITNESSES(b)))

/* An empty disk, which the other bricks blame, or a backup, of which they blame only the root. */
inline replace(b)
{
    replacements++;
    reached = BIT(b);
    if
    :: copy[b] = 0; replied = OTHERS(b); EACH(ADD_BLAME, BIT(b))
    :: copy[b] = 1
    fi;
    disk[b] = copy[b];
    blame[b] = 0;
    forget_records(BIT(b));
    abandoned = abandoned & ~BIT(b); marked = marked & ~BIT(b); members = members & ~BIT(b);
    DROP(kept_locks, b); DROP(kept_marks, b);
    interrupted = interrupted & ~BIT(b);
    demoted = demoted & ~BIT(b) | DISTRUST * BIT(b);
    unfilled = unfilled | NO_VOTE * BIT(b);
    refusing = refusing | locked[0] & BIT(b); /* the lock cannot be reclaimed there */
    locked[0] = locked[0] & ~BIT(b); locked[1] = locked[1] & ~BIT(b);
    audited = 0
}

inline lose_power(b)
{
    power_losses++;
    reached = BIT(b);
    pages = copy[b] & ~disk[b];
    if :: copy[b] = disk[b] :: copy[b] = disk[b] | copy[b] & 2 :: skip fi;
    disk[b] = copy[b];
    members = members & ~BIT(b);
    DROP(kept_locks, b);
    interrupted = interrupted | DIRTY & BIT(b);
    restore_record(b, pages, (pages & ~copy[b]));
    intact = 0
}

proctype accidents()
{
end:
    do
    :: atomic {
        replacements < REPLACEMENTS ->
        choose_brick(chosen, ALL);
        if :: !LAST_COPY || MAY_DROP(chosen) -> replace(chosen) :: else fi;
        end_step(Replace)
    }
    :: atomic {
        power_losses < POWER_LOSSES -> choose_brick(chosen, ALL); lose_power(chosen); end_step(Power)
    }
    od
}

init
{
    atomic {
        if :: size_order = 0 :: size_order = 1 :: size_order = 2 fi;
        copy[0] = 1; copy[1] = !GROWN; copy[2] = !GROWN;
        EACH(SYNC, ALL);
        blame[0] = GROWN * 6;
        demoted = GROWN * DISTRUST * 6;
        unfilled = GROWN * NO_VOTE * 6;
        has_old_graph = GROWN && !EPOCH && OLD_CLIENT;
        if :: LOCKS && GROWN -> has_locked = 1; locked[0] = 1 :: skip fi; /* from before */
        run client(0); run client(1); run healer(); run accidents()
    }
}
