#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The short cases of lost or wrong data from the programs of the soak, on one pool."""
from rot import clinics, harness
import crashes
import failed_writes
import failing_disks
import in_fragments
import leaving_bricks
import long_holes
import missing
import snapshots
import two_faults

GROUPS = {
    "detection": [
        missing.without_a_good_copy_they_fail,
        missing.an_append_hides_no_cut,
        missing.a_seek_skips_no_part_of_a_lost_block,
        missing.an_append_follows_the_recorded_end,
        missing.a_listing_shows_no_damaged_size,
        missing.no_cache_keeps_a_damaged_size,
        missing.a_sparse_copy_skips_no_lost_data,
        missing.a_heal_spreads_no_damaged_size,
        missing.a_stale_replica_confirms_no_size,
        missing.a_repair_restores_trailing_zeros,
        crashes.a_power_cut_neither_invents_nor_hides_damage,
        crashes.synced_writes_with_stale_checksums_are_read,
        two_faults.a_full_disk_hides_no_damage,
        two_faults.a_write_that_finds_no_room_keeps_the_checksums,
        two_faults.a_write_that_stops_halfway_neither_hides_nor_invents_rot,
        two_faults.the_quarantine_restores_no_rot,
        long_holes.a_zeroed_table_lets_no_stale_hole_win,
        snapshots.damage_stays_visible,
        snapshots.health_names_the_disk_of_a_damaged_snapshot,
    ],
    "repair": [
        failed_writes.no_write_is_refused_and_no_replica_becomes_stale,
        failed_writes.a_stale_replica_undoes_no_write_into_a_bad_block,
        failed_writes.a_block_that_is_bad_and_outdated_can_be_overwritten,
        failed_writes.a_hole_does_not_confirm_a_damaged_size,
        two_faults.what_all_copies_have_gained_is_not_cut,
        two_faults.a_change_at_a_damaged_end_leaves_it_repairable,
        two_faults.a_bad_block_outlasts_a_disabled_heal,
        two_faults.a_cut_loses_no_unsigned_end,
        two_faults.a_short_write_into_a_bad_block_leaves_a_good_source,
        failing_disks.rot_that_cannot_be_recorded_keeps_the_good_brick,
        failing_disks.a_refused_cut_leaves_a_sharded_file_writable,
        in_fragments.a_replaced_end_can_be_continued,
        leaving_bricks.the_only_good_copy_is_not_dropped,
    ],
}


def add_arguments(parser):
    clinics.add_arguments(parser)
    parser.add_argument("group", choices=GROUPS)


def story(test):
    clinics.Clinic(test).run_cases(GROUPS[test.args.group])


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
