# SPDX-License-Identifier: LGPL-2.1-or-later
"""lmdb_accounts.py FILE write|map TRANSFERS SEED: moves money between accounts, audits them after
each transfer, and prints how many transfers the database has seen."""
import random
import sys

import lmdb

ACCOUNTS = [b"account %d" % number for number in range(20)]
COPIES = 1500   # of a number in its value, which then spans pages


def balance(txn, key):
    words = txn.get(key, b"0 " * COPIES).split()
    assert words == words[:1] * COPIES, f"{key} is damaged"
    return int(words[0])


def main(path, mode, transfers, seed):
    chance = random.Random(seed)
    for left in reversed(range(int(transfers) + 1)):
        with lmdb.open(path, map_size=32 << 20, subdir=False, writemap=mode == "map") as database:
            with database.begin() as txn:
                assert sum(balance(txn, key) for key in ACCOUNTS) == 0, "money is lost"
                if not left:
                    return balance(txn, b"count")
            amount = chance.randrange(1000)
            with database.begin(write=True) as txn:
                for key, change in zip([b"count", *chance.sample(ACCOUNTS, 2)],
                                       [1, amount, -amount]):
                    txn.put(key, b"%d " % (balance(txn, key) + change) * COPIES)


print(main(*sys.argv[1:]))
