/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A chmod that travels with its lock (docs/spec/mortar-compounds.md) races with a chown that takes
 * the file from the caller. Requests reach the bricks one by one. Sets of bricks are bit masks. */
#ifndef UNDO /* a SETATTR that only some bricks have run is undone before their locks go */
#define UNDO 1
#endif
#ifndef DOUBT /* if that fails, the caller is not told of a refusal */
#define DOUBT 1
#endif
#define ALL 7
#define BIT(b) (1 << (b))

byte locked, dirty, has_mode, has_owner;
bit is_refused, is_acknowledged;

inline lock_in_order()
{
    for (b : 0 .. 2) { atomic { !(locked & BIT(b)) -> locked = locked | BIT(b) } }
}

inline unlock(set)
{
    for (b : 0 .. 2) { locked = locked & ~((set) & BIT(b)) }
}

active proctype chown()
{
    byte b;

    lock_in_order();
    for (b : 0 .. 2) { has_owner = has_owner | BIT(b) }
    unlock(ALL)
}

active proctype chmod()
{
    byte b, held, lost;

    for (b : 0 .. 2) {
        atomic {
            if
            :: !(locked & BIT(b)) ->
                locked = locked | BIT(b); dirty = dirty | BIT(b); held = held | BIT(b);
                has_mode = has_mode | BIT(b) & ~has_owner
            :: else
            fi
        }
    }
    if
    :: held != ALL ->
        for (b : 0 .. 2) {
            if
            :: has_mode = has_mode & ~(UNDO * BIT(b)); dirty = dirty & ~BIT(b)
            :: lost = lost | held & BIT(b) /* the connection ends, and the mark stays */
            fi
        }
        unlock(held);
        if :: goto dead :: skip fi;
        lock_in_order();
        dirty = ALL;
        has_mode = has_mode | ALL & ~has_owner
    :: else
    fi;
    is_acknowledged = !has_owner;
    is_refused = has_owner && !(DOUBT && lost);
    dirty = lost;
    unlock(ALL);
dead:
    assert(!(is_refused && has_mode));
    assert(!is_acknowledged || has_mode == ALL);
    assert(dirty || has_mode == 0 || has_mode == ALL)
}
