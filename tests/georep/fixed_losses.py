#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The short cases of lost or wrong data from the programs of the soak, on one pair of pools."""
import functools
import os

from pairs import clinics, harness, two_sites
import comparisons
import failback
import hidden_writes
import losses
import restores
import split_brains
import unseen_losses

GROUPS = {
    "deletes": [
        losses.lost_files_stay_whatever_their_history,
        losses.a_damaged_size_stays_on_the_primary,
        unseen_losses.a_write_does_not_hide_the_loss_of_its_block,
        unseen_losses.a_restored_brick_shortens_no_image,
        unseen_losses.ignore_deletes_notices_a_loss_without_a_position,
        unseen_losses.a_release_does_not_cover_a_later_rollback,
        unseen_losses.an_earlier_removal_does_not_explain_a_lost_block,
        unseen_losses.ignore_deletes_keeps_a_lost_file_whose_name_is_reused,
        unseen_losses.an_exchange_is_no_deletion,
        unseen_losses.a_release_that_does_not_count_overwrites_nothing,
        losses.a_pending_release_does_not_cover_a_later_loss,
    ],
    "copies": [
        hidden_writes.a_write_arrives_without_a_position,
        hidden_writes.a_write_arrives_after_its_brick_has_left,
        hidden_writes.a_block_without_a_recorded_name_is_followed,
        comparisons.a_rollback_is_followed_though_no_time_shows_it,
        losses.a_bad_block_of_the_secondary_is_replaced,
        losses.a_secondary_that_goes_back_reopens_the_checkpoint,
        restores.a_restored_secondary_catches_up,
        unseen_losses.a_running_secondary_that_is_emptied_is_filled_again,
        split_brains.a_split_brain_of_the_primary_is_listed_and_empties_nothing,
        split_brains.self_heal_erases_no_record_of_a_loss,
        failback.a_failback_keeps_what_was_never_sent,
    ],
}


def add_arguments(parser):
    clinics.add_arguments(parser)
    parser.add_argument("group", choices=GROUPS)


def with_clean_up(case):
    """Cases of different programs give their volumes the same names."""
    @functools.wraps(case)
    def run(test, clinic):
        case(test, clinic)
        there = clinic.site.server
        for volume in os.listdir(there.work + "/vols"):
            there.try_gluster("volume", "delete", volume)
    return run


def story(test):
    two_sites(test).run_cases(map(with_clean_up, GROUPS[test.args.group]))


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
