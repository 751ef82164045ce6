/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The bricks' records of changed names (docs/spec/mortar-changed-names.md): whenever they are trusted, they
 * list every name on which the bricks differ. Names are independent, so the model follows one name
 * on three bricks. The directory's lock puts bursts and the steps of a heal in sequence. Any request
 * may reach only some bricks. Sets of bricks are bit masks. */
#ifndef DISPERSED /* 2+1 instead of replica 3 */
#define DISPERSED 0
#endif
#ifndef EVENTS
#define EVENTS 3
#endif
#ifndef FROM_CLEAN /* a record begins only while the directory has no marks */
#define FROM_CLEAN 1
#endif
#ifndef EVERY_BRICK /* each brick that has marks needs a record */
#define EVERY_BRICK 1
#endif
#ifndef VOUCHED /* a mark that no burst vouches for ends the record */
#define VOUCHED 1
#endif
#ifndef NO_ROOM /* so does a burst that cannot mark one of its bricks */
#define NO_ROOM 1
#endif
#ifndef SEALED /* so does a stay of another server */
#define SEALED 1
#endif
#ifndef SAME_VERSION /* the records of a dispersed set begin at one version */
#define SAME_VERSION 1
#endif
#define ALL 7
#define BIT(b) (1 << (b))
#define HAS(set, b) ((set) & BIT(b))
#define IS_QUORUM(set) ((set) == 3 || (set) >= 5)
#define DIFFER(set) ((named & (set)) != 0 && (named & (set)) != (set))
#define EACH(set, step) for (b : 0 .. 2) { if :: HAS(set, b) -> step :: else fi }; b = 0
#define FAILS(set) if :: skip :: set = set & 6 :: set = set & 5 :: set = set & 3 :: set = set & 1 fi

/* On disk. `marks` counts blame and dirty alike; `running` is a dispersed set's open burst. */
byte named, running, marks[3], version[3];
byte synced_named, synced_running, synced_marks[3], synced_version[3];
/* In memory: the record since the marks were clean, and since the latest burst began. */
byte recorded, listed, base[3];
byte burst_recorded, burst_listed, burst_base[3];
/* The healer's. */
byte seen[3];
bit is_healing, is_due;
byte b, members, marked, present, events;

inline sync(b)
{
    synced_named = synced_named & ~BIT(b) | HAS(named, b);
    synced_running = synced_running & ~BIT(b) | HAS(running, b);
    synced_marks[b] = marks[b];
    synced_version[b] = version[b]
}

inline forget(b)
{
    recorded = recorded & ~BIT(b); listed = listed & ~BIT(b); base[b] = 0
}

inline restart(b)
{
    forget(b);
    burst_recorded = burst_recorded & ~BIT(b); burst_listed = burst_listed & ~BIT(b);
    burst_base[b] = 0;
    present = present & ~BIT(b); marked = marked & ~BIT(b);
    is_healing = 0; is_due = 0; seen[0] = 0; seen[1] = 0; seen[2] = 0
}

inline lose_power(b)
{
    named = named & ~BIT(b) | HAS(synced_named, b);
    running = running & ~BIT(b) | HAS(synced_running, b);
    marks[b] = synced_marks[b];
    version[b] = synced_version[b];
    restart(b)
}

/* The first brick stands for any. */
inline maybe_crash()
{
    if
    :: skip
    :: events > 0 -> events--; lose_power(0)
    :: events > 0 -> events--; sync(0); restart(0)
    fi
}

inline open(b)
{
    if
    :: !HAS(recorded, b) && (!FROM_CLEAN || marks[b] == 0 && !HAS(running, b)) ->
        recorded = recorded | BIT(b); base[b] = version[b]
    :: else
    fi;
    if
    :: !DISPERSED -> marks[b]++
    :: DISPERSED && !HAS(running, b) ->
        running = running | BIT(b);
        burst_recorded = burst_recorded | BIT(b); burst_listed = burst_listed & ~BIT(b);
        burst_base[b] = version[b]
    :: else
    fi
}

inline unmark(b, count)
{
    marks[b] = marks[b] - (count);
    if :: marks[b] == 0 && !HAS(running, b) -> forget(b) :: else fi
}

inline set_name(set, value)
{
    named = named & ~(set) | ((value) -> (set) : 0);
    listed = listed | recorded & (set);
    burst_listed = burst_listed | burst_recorded & (set)
}

inline change(set)
{
    if :: set_name(set, 0) :: set_name(set, 1) :: skip /* another name */ fi
}

/* Blame on replicas, and a higher version on a dispersed set. */
inline leave_behind()
{
    if
    :: present != members && IS_QUORUM(present) ->
        EACH(present, marks[b] = (DISPERSED -> 1 : marks[b] + 1);
                     version[b] = version[b] + 2 * DISPERSED; sync(b));
        members = present
    :: else
    fi
}

inline keep_current()
{
    EACH(marked, if :: version[b] < version[(b + 1) % 3] * (HAS(marked, (b + 1) % 3) != 0) ||
                       version[b] < version[(b + 2) % 3] * (HAS(marked, (b + 2) % 3) != 0) ->
                       present = present & ~BIT(b)
                    :: else fi)
}

#define AGREE(of, x, y) (!HAS(present, x) || !HAS(present, y) || of[x] == of[y])
#define ALL_AGREE(of) (!SAME_VERSION || AGREE(of, 0, 1) && AGREE(of, 1, 2) && AGREE(of, 0, 2))

/* A client of a dispersed set merges what an interrupted burst has left on the current bricks. */
inline merge()
{
    assert(present & ~burst_recorded || !ALL_AGREE(burst_base) || burst_listed & present ||
           !DIFFER(present));
    if :: DIFFER(present) -> if :: set_name(present, 0) :: set_name(present, 1) fi :: else fi
}

inline burst()
{
    if :: present = ALL :: present = 3 :: present = 6 fi;
    members = ALL;
    if
    :: marked = present; EACH(marked, open(b))
    :: !DISPERSED && present == ALL -> /* the first brick has no room for the mark */
        marked = 6; EACH(marked, open(b); if :: NO_ROOM -> forget(b) :: else fi)
    fi;
    if :: DISPERSED -> keep_current(); merge() :: else fi;
    leave_behind();
    if
    :: IS_QUORUM(present) ->
        FAILS(present); change(present); maybe_crash(); leave_behind();
        EACH(present, sync(b))
    :: else
    fi;
    if
    :: IS_QUORUM(present) ->
        FAILS(marked);
        EACH(marked, running = running & ~BIT(b);
                     version[b] = version[b] + (DISPERSED && HAS(present, b));
                     marks[b] = (DISPERSED && present != ALL -> 1 : marks[b]);
                     unmark(b, !DISPERSED))
    :: skip /* the client dies */
    fi;
    members = 0; marked = 0; present = 0
}

inline heal_begin()
{
    present = ALL;
    EACH(ALL, seen[b] = marks[b];
              if :: DISPERSED -> open(b) :: else fi;
              marked = marked | ((marks[b] || HAS(running, b)) << b));
    is_due = listed || (EVERY_BRICK -> marked & ~recorded : !recorded) || !ALL_AGREE(base);
    assert(is_due || !DIFFER(ALL));
    is_healing = 1; marked = 0; present = 0
}

/* On a dispersed set, it follows its beginning at once: the last round holds the lock. */
inline heal_end()
{
    if :: is_due -> if :: set_name(ALL, 0) :: set_name(ALL, 1) fi :: else fi;
    EACH(ALL, version[0] = (version[b] > version[0] -> version[b] : version[0]));
    version[0] = version[0] + DISPERSED;
    EACH(ALL, version[b] = version[0]; sync(b));
    present = ALL; FAILS(present);
    EACH(present, running = running & ~BIT(b); unmark(b, seen[b]); sync(b));
    is_healing = 0; is_due = 0; present = 0; seen[0] = 0; seen[1] = 0; seen[2] = 0
}

/* The first brick is replaced or restored, or misses the change of an older client. Replicas blame
 * it; on a dispersed set it has an old version. */
inline diverge()
{
    named = named ^ 1;
    restart(0);
    if
    :: DISPERSED -> marks[0] = 0; running = running & 6; version[0] = 0
    :: else -> EACH(6, marks[b]++; sync(b); if :: VOUCHED -> forget(b) :: else fi)
    fi;
    sync(0)
}

/* Another server applies a change on the first brick alone, and keeps no record. */
inline stay()
{
    byte kept = recorded & !SEALED;

    named = named ^ 1;
    sync(0);
    restart(0);
    recorded = recorded | kept;
    kept = 0
}

active proctype directory()
{
    events = EVENTS;
    EACH(ALL, version[b] = DISPERSED; sync(b));
    do
    :: atomic { events > 0 -> events--; burst() }
    :: atomic { events > 0 -> maybe_crash() }
    :: atomic { events > 0 && !is_healing -> events--; diverge() }
    :: atomic { events > 0 && !DISPERSED && marks[0] -> events--; stay() }
    :: atomic {
        !is_healing && (marks[0] || marks[1] || marks[2] || running) ->
        heal_begin();
        if
        :: events == 0 -> break
        :: events > 0 -> events--; if :: DISPERSED -> heal_end() :: else fi
        fi
    }
    :: atomic { is_healing -> heal_end() }
    od
}
