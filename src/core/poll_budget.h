/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides whether polling for an expected event is worth the CPU time. It is while at least half of
 * the recent polls found their event. Otherwise only an occasional poll checks for a change. */
#pragma once

enum {
    POLL_CREDIT_MAX = 8,
    POLL_PROBE_INTERVAL = 32,
};

struct poll_budget {
    unsigned credit;  /* hits minus misses, within 0..POLL_CREDIT_MAX */
    unsigned refused; /* polls since the credit ran out or since the last probe */
};

static inline bool poll_budget_allows(struct poll_budget *budget)
{
    if (budget->credit == 0 && ++budget->refused < POLL_PROBE_INTERVAL)
        return false;
    budget->refused = 0;
    return true;
}

static inline void poll_budget_record(struct poll_budget *budget, bool is_hit)
{
    if (is_hit)
        budget->credit += budget->credit < POLL_CREDIT_MAX;
    else
        budget->credit -= budget->credit > 0;
}
