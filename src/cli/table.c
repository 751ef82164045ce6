/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/table.h"

#include <stdio.h>
#include <string.h>

#include "cli/access.h"
#include "cli/console.h"
#include "cli/data/data.h"
#include "cli/data/du.h"
#include "cli/data/users.h"
#include "cli/events.h"
#include "cli/health/health.h"
#include "cli/jobs.h"
#include "cli/modernize.h"
#include "cli/parse.h"
#include "cli/placement/placement.h"
#include "cli/quota/quota.h"
#include "cli/secure.h"
#include "cli/show.h"
#include "cli/snapshot/snapshot.h"
#include "cli/top/top.h"
#include "core/nearest.h"
#include "core/paths.h"

/* In the order of the help. Patterns are what scripts and people know: they stay as they are. */
static const struct order_kind kinds[] = {
    { .pattern = "help", .list = HELP_NONE, .flags = ORDER_IS_LOCAL, .parse = help_parse },

    /* --- peers ------------------------------------------------------------------------------- */
    { .pattern = "peer accept [<HOST>...|none]",
      .list = HELP_PEER,
      .flags = ORDER_VERB_IN_FULL | ORDER_XML_FAILS,
      .help = "let a probe from these hosts or networks add this server to their pool",
      .command = "peer-accept",
      .parse = peer_accept_parse,
      .failed = "peer accept: failed$M",
      .show = peer_accept_show,
      .show_xml = derived_xml,
      .element = "peerAccept",
      .json = peer_accept_json },
    { .pattern = "peer detach { <HOSTNAME> | <IP-address> } [force]",
      .list = HELP_PEER,
      .help = "remove a server from the pool",
      .command = "peer-detach",
      .parse = peer_detach_parse,
      .done = "peer detach: success",
      .failed = "peer detach: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "peer help",
      .list = HELP_PEER,
      .flags = ORDER_IS_LOCAL,
      .help = "show the commands for peers",
      .parse = help_list_parse },
    { .pattern = "peer probe { <HOSTNAME> | <IP-address> }",
      .list = HELP_PEER,
      .help = "add a server to the pool",
      .command = "peer-probe",
      .parse = peer_probe_parse,
      .failed = "peer probe: failed$M",
      .show = peer_note_show,
      .show_xml = peer_note_xml },
    { .pattern = "peer status",
      .list = HELP_PEER,
      .help = "show the other servers of the pool",
      .command = "peer-status",
      .parse = nothing_parse,
      .failed = "peer status: failed$M",
      .show = peer_status_show,
      .json = peer_status_json,
      .show_xml = peer_status_xml },
    { .pattern = "pool adopt [files|log]",
      .list = HELP_NONE,
      .command = "pool-adopt",
      .parse = pool_adopt_parse,
      .failed = "pool adopt: failed$M",
      .show = pool_adopt_show },
    { .pattern = "pool survive without <HOSTNAME>... [force]",
      .list = HELP_NONE,
      .command = "pool-survive",
      .parse = pool_survive_parse,
      .done = "pool survive: success",
      .failed = "pool survive: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool rename <OLD-HOSTNAME>=<NEW-HOSTNAME>...",
      .list = HELP_NONE,
      .flags = ORDER_IS_LONG,
      .command = "pool-rename",
      .parse = pool_rename_parse,
      .done = "pool rename: success",
      .failed = "pool rename: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool can-stop [<HOSTNAME>...]",
      .list = HELP_NONE,
      .flags = ORDER_IS_LOCAL,
      .command = "pool-can-stop",
      .run = pool_can_stop_run },
    { .pattern = "pool check-network [<VOLNAME>]",
      .list = HELP_NONE,
      .command = "pool-check-network",
      .run = pool_check_network_run },
    { .pattern = "pool restart [status|cancel]",
      .list = HELP_NONE,
      .command = "pool-restart",
      .run = pool_restart_run },
    { .pattern = "pool secure [status|enforce [force]|relax|off|reset|reset-keys]",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL | ORDER_XML_FAILS,
      .command = "pool-secure",
      .parse = pool_secure_parse,
      .failed = "pool secure: failed$M",
      .show = pool_secure_show,
      .show_xml = derived_xml,
      .element = "poolSecure",
      .json = pool_secure_json },
    { .pattern = "pool add-address <IP>/<PREFIX>",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL,
      .command = "pool-add-address",
      .parse = pool_address_parse,
      .done = "pool add-address: success",
      .failed = "pool add-address: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool remove-address <IP>",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL,
      .command = "pool-remove-address",
      .parse = pool_address_parse,
      .done = "pool remove-address: success",
      .failed = "pool remove-address: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool add-disk <HOSTNAME>:<PATH> [zone <NAME>] [class <NAME>]",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL,
      .command = "pool-add-disk",
      .parse = pool_add_disk_parse,
      .done = "pool add-disk: success",
      .failed = "pool add-disk: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool remove-disk <HOSTNAME>[:<PATH>]",
      .list = HELP_NONE,
      .command = "pool-remove-disk",
      .parse = pool_disk_parse,
      .done = "pool remove-disk: success",
      .failed = "pool remove-disk: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool manage <VOLNAME> {[size <SIZE>] [class <NAME>] "
                 "[repair-after <DURATION>|off] | off}",
      .list = HELP_NONE,
      .command = "pool-manage",
      .parse = pool_manage_parse,
      .done = "pool manage: success",
      .failed = "pool manage: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool hold {<DURATION>|off}",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL,
      .command = "pool-hold",
      .parse = pool_hold_parse,
      .done = "pool hold: success",
      .failed = "pool hold: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool repair <HOSTNAME>[:<PATH>]",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL | ORDER_IS_LONG,
      .command = "pool-repair",
      .parse = pool_disk_parse,
      .done = "pool repair: success",
      .failed = "pool repair: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool clean",
      .list = HELP_NONE,
      .flags = ORDER_IN_FULL,
      .command = "pool-clean",
      .parse = pool_clean_parse,
      .done = "pool clean: success",
      .failed = "pool clean: failed$M",
      .show_xml = peer_note_xml },
    { .pattern = "pool disks",
      .list = HELP_NONE,
      .command = "pool-disks",
      .run = pool_disks_run },
    { .pattern = "pool balance [plan|status|stop]",
      .list = HELP_NONE,
      .command = "pool-balance",
      .run = pool_balance_run },
    { .pattern = "pool drain <HOSTNAME>[:<PATH>] [plan]",
      .list = HELP_NONE,
      .command = "pool-balance",
      .run = pool_drain_run },
    { .pattern = "pool help",
      .list = HELP_NONE,
      .flags = ORDER_IS_LOCAL,
      .parse = pool_help_parse },
    { .pattern = "pool list",
      .list = HELP_PEER,
      .help = "show all servers of the pool",
      .command = "pool-list",
      .parse = nothing_parse,
      .failed = "pool list: failed$M",
      .show = pool_list_show,
      .json = pool_list_json,
      .show_xml = pool_list_xml },

    /* --- volumes ----------------------------------------------------------------------------- */
    { .pattern = "volume add-brick <VOLNAME> [<replica> <COUNT> [arbiter <COUNT>]] <NEW-BRICK> ... "
                 "[force]",
      .list = HELP_VOLUME,
      .help = "add bricks to a volume",
      .command = "volume-add-brick",
      .parse = volume_add_brick_parse,
      .done = "volume add-brick: success",
      .failed = "volume add-brick: failed$M",
      .show_xml = generic_xml,
      .element = "volAddBrick",
      .xml_done = "Add Brick successful" },
    { .pattern = "volume allow <VOLNAME> [<HOST>... [any-user]]",
      .list = HELP_VOLUME,
      .flags = ORDER_VERB_IN_FULL | ORDER_XML_FAILS,
      .help = "let root, or any user, of these hosts or networks mount a volume; or show who may",
      .command = "volume-allow",
      .parse = volume_allow_parse,
      .done = "volume allow: $V: success",
      .failed = "volume allow: $V: failed$M",
      .show = volume_access_show,
      .show_xml = derived_xml,
      .element = "volAccess",
      .json = volume_access_json },
    { .pattern = "volume barrier <VOLNAME> {enable|disable}",
      .list = HELP_VOLUME,
      .help = "suspend or resume changes on all bricks",
      .command = "volume-barrier",
      .parse = volume_barrier_parse,
      .done = "volume barrier: command successful",
      .failed = "volume barrier: command unsuccessful : $m" },
    { .pattern = "volume clear-locks <VOLNAME> <path> kind {blocked|granted|all}{inode [range]|"
                 "entry [basename]|posix [range]}",
      .list = HELP_VOLUME,
      .help = "release the locks on a path",
      .command = "volume-clear-locks",
      .parse = volume_clear_locks_parse,
      .failed = "Volume clear-locks unsuccessful\n$m",
      .show = clear_locks_show },
    { .pattern = "volume close <VOLNAME>",
      .list = HELP_VOLUME,
      .flags = ORDER_VERB_IN_FULL | ORDER_XML_FAILS,
      .help = "show who uses a volume, and close it to all others",
      .command = "volume-close",
      .parse = volume_close_parse,
      .done = "volume close: $V: success",
      .failed = "volume close: $V: failed$M",
      .show = volume_access_show,
      .show_xml = derived_xml,
      .element = "volAccess",
      .json = volume_access_json },
    { .pattern = "volume create <NEW-VOLNAME> [[replica <COUNT> [arbiter <COUNT>]]|[replica 2 "
                 "thin-arbiter 1]] [disperse [<COUNT>]] [disperse-data <COUNT>] [redundancy "
                 "<COUNT>] [transport <tcp|rdma|tcp,rdma>] <NEW-BRICK> <TA-BRICK>... [force]",
      .list = HELP_VOLUME,
      .help = "create a volume from bricks",
      .command = "volume-create",
      .parse = volume_create_parse,
      .done = "volume create: $V: success: please start the volume to access data",
      .failed = "volume create: $V: failed$M",
      .json = volume_changed_json,
      .show_xml = changed_xml,
      .element = "volCreate" },
    { .pattern = "volume delete <VOLNAME>",
      .list = HELP_VOLUME,
      .help = "delete a volume; the data stays on its bricks",
      .command = "volume-delete",
      .parse = volume_delete_parse,
      .done = "volume delete: $V: success",
      .failed = "volume delete: $V: failed$M",
      .json = volume_changed_json,
      .show_xml = changed_xml,
      .element = "volDelete" },
    { .pattern = "volume disallow <VOLNAME> <HOST>... [any-user]",
      .list = HELP_VOLUME,
      .flags = ORDER_VERB_IN_FULL | ORDER_XML_FAILS,
      .help = "withdraw hosts, or only their ordinary users, from a volume",
      .command = "volume-disallow",
      .parse = volume_disallow_parse,
      .done = "volume disallow: $V: success",
      .failed = "volume disallow: $V: failed$M",
      .show = volume_access_show,
      .show_xml = derived_xml,
      .element = "volAccess",
      .json = volume_access_json },
    { .pattern = "volume geo-replication [<PRIMARY-VOLNAME>] [<SECONDARY-IP>]::"
                 "[<SECONDARY-VOLNAME>] {\\\n create [[ssh-port n] [[no-verify] \\\n"
                 " | [push-pem]]] [force] \\\n | start [force] \\\n | stop [force] \\\n"
                 " | pause [force] \\\n | resume [force] \\\n"
                 " | config [[[\\!]<option>] [<value>]] \\\n | status [detail] \\\n"
                 " | delete [reset-sync-time]} ",
      .list = HELP_VOLUME,
      .help = "replicate a volume to a remote site. A session also has `verify`, and `switch` and "
              "`failback [from HOST] [force]`. A secondary has "
              "`VOLNAME points [keep DURATION]` and "
              "`VOLNAME promote [POINT|current] [force]`",
      .command = "geo-replication",
      .flags = ORDER_XML_FAILS | ORDER_IS_LONG,
      .parse = geo_replication_parse,
      .show = geo_replication_show,
      .show_xml = geo_replication_xml,
      .failed = "$m",
      .failed_too = "geo-replication command failed" },
    { .pattern = "volume get <VOLNAME|all> <key|all>",
      .list = HELP_VOLUME,
      .help = "show the value of one or all options; the volume `all` means the pool",
      .command = "volume-get",
      .flags = ORDER_XML_FAILS,
      .parse = volume_get_parse,
      .failed = "volume get option: failed$M",
      .show = volume_get_show,
      .json = volume_get_json,
      .show_xml = volume_get_xml },
    { .pattern = "volume heal <VOLNAME> [enable | disable | full |statistics [heal-count [replica "
                 "<HOSTNAME:BRICKNAME>]] |info [summary | split-brain] |split-brain {bigger-file "
                 "<FILE> | latest-mtime <FILE> |source-brick <HOSTNAME:BRICKNAME> [<FILE>]} "
                 "|granular-entry-heal {enable | disable}]",
      .list = HELP_VOLUME,
      .help = "repair replicas; 'volume heal <VOLNAME> progress' shows time left and failures, "
              "'quarantine {list|restore|purge}' handles the files that it discarded, and "
              "'accept-brick <HOSTNAME:BRICKNAME>' continues without bricks that are lost",
      .command = "volume-heal",
      .parse = volume_heal_parse },
    { .pattern = "volume help",
      .list = HELP_VOLUME,
      .flags = ORDER_IS_LOCAL,
      .help = "show the commands for volumes",
      .parse = help_list_parse },
    { .pattern = "volume info [all|<VOLNAME>]",
      .list = HELP_VOLUME,
      .help = "show the configuration of volumes",
      .command = "volume-info",
      .parse = volume_info_parse,
      .failed = "$m",
      .show = volume_info_show,
      .json = volume_info_json,
      .show_xml = volume_info_xml },
    { .pattern = "volume list",
      .list = HELP_VOLUME,
      .help = "show the names of all volumes",
      .command = "volume-list",
      .failed = "volume list: failed$M",
      .show = volume_list_show,
      .json = volume_list_json,
      .show_xml = volume_list_xml },
    { .pattern = "volume log <VOLNAME> rotate [BRICK]",
      .list = HELP_VOLUME,
      .help = "rotate the log files of one or all bricks",
      .command = "volume-log-rotate",
      .parse = volume_log_parse,
      .done = "volume log-rotate: success",
      .failed = "volume log-rotate: failed$M",
      .show_xml = generic_xml,
      .element = "volLogRotate",
      .xml_done = "log rotate successful" },
    { .pattern = "volume modernize <VOLNAME> [apply]",
      .list = HELP_NONE,
      .help = "show or apply the settings that a volume lacks against a new one",
      .flags = ORDER_IS_LONG,
      .command = "volume-modernize",
      .parse = volume_modernize_parse,
      .failed = "volume modernize: failed$M",
      .show = volume_modernize_show },
    { .pattern = "volume profile <VOLNAME> {start|info [peek|incremental [peek]|cumulative|clear]|"
                 "stop} [nfs]",
      .list = HELP_VOLUME,
      .help = "show the number and latency of operations on each brick",
      .command = "volume-profile",
      .flags = ORDER_IS_LONG,
      .parse = volume_profile_parse,
      .failed = "$m",
      .show = volume_profile_show,
      .json = volume_profile_json,
      .show_xml = volume_profile_xml },
    { .pattern = "volume rebalance <VOLNAME> {{fix-layout start} | {start [force]|stop|status}}",
      .list = HELP_VOLUME,
      .help = "spread files over all bricks",
      .command = "volume-rebalance",
      .parse = volume_rebalance_parse,
      .failed = "volume rebalance: $V: failed$M",
      .show = rebalance_show,
      .json = migration_json,
      .show_xml = rebalance_xml },
    { .pattern = "volume recover <BRICK>... [force]",
      .list = HELP_NONE,
      .help = "rebuild a lost volume from the definition on its bricks",
      .flags = ORDER_IS_LONG | ORDER_XML_FAILS,
      .command = "volume-recover",
      .parse = volume_recover_parse,
      .done = "volume recover: $V: success: please start the volume to access data",
      .failed = "volume recover: failed$M",
      .json = volume_changed_json,
      .show_xml = changed_xml,
      .element = "volRecover" },
    { .pattern = "volume remove-brick <VOLNAME> [replica <COUNT>] <BRICK> ... "
                 "<start|stop|status|commit|force>",
      .list = HELP_VOLUME,
      .help = "remove bricks from a volume",
      .command = "volume-remove-brick",
      .parse = volume_remove_brick_parse,
      .failed = "volume remove-brick $d: failed$M",
      .show = remove_brick_show,
      .json = migration_json,
      .show_xml = remove_brick_xml },
    { .pattern = "volume replace-brick <VOLNAME> <SOURCE-BRICK> <NEW-BRICK> {commit force}",
      .list = HELP_VOLUME,
      .help = "replace a brick with a new one",
      .command = "volume-replace-brick",
      .parse = volume_replace_brick_parse,
      .done = "volume replace-brick: success: replace-brick commit force operation successful",
      .failed = "volume replace-brick: failed$M",
      .show_xml = envelope_xml,
      .xml_done = "replace-brick commit force operation successful" },
    { .pattern = "volume reset <VOLNAME> [option] [force]",
      .list = HELP_VOLUME,
      .help = "reset one or all options to their defaults",
      .command = "volume-reset",
      .parse = volume_reset_parse,
      .done = "volume reset: success$M",
      .failed = "volume reset: failed$M",
      .show_xml = generic_xml,
      .element = "volReset",
      .xml_done = "$m" },
    { .pattern = "volume reset-brick <VOLNAME> <SOURCE-BRICK> {{start} | {<NEW-BRICK> commit}}",
      .list = HELP_VOLUME,
      .help = "take a brick offline for repair, or bring it back",
      .command = "volume-reset-brick",
      .parse = volume_reset_brick_parse,
      .done = "volume reset-brick: success: reset-brick $d operation successful",
      .failed = "volume reset-brick: failed$M",
      .show_xml = envelope_xml,
      .xml_done = "reset-brick operation successful" },
    { .pattern = "volume set <VOLNAME> <KEY> <VALUE>",
      .list = HELP_VOLUME,
      .help = "set options of a volume, or of the pool with `all` as the volume; `volume set help` "
              "describes them",
      .command = "volume-set",
      .parse = volume_set_parse,
      .done = "volume set: success$N",
      .failed = "volume set: failed$M",
      .show_xml = generic_xml,
      .element = "volSet",
      .xml_done = "Set volume successful$N",
      .xml_failed = "Set volume unsuccessful" },
    { .pattern = "volume set <VOLNAME> group <GROUP>",
      .list = HELP_VOLUME,
      .help = "set all options of " GLUSTERD_DIR "/groups/<GROUP>, a file with KEY=VALUE on each "
              "line" },
    { .pattern = "volume set help [all]",
      .list = HELP_NONE,
      .command = "volume-options",
      .parse = options_help_parse,
      .failed = "$m",
      .json = volume_options_json,
      .show = volume_options_show },
    { .pattern = "volume set help-xml",
      .list = HELP_NONE,
      .command = "volume-options",
      .failed = "$m",
      .json = volume_options_json,
      .show = volume_options_xml },
    { .pattern = "volume start <VOLNAME> [force]",
      .list = HELP_VOLUME,
      .help = "start the bricks of a volume, so that it can be mounted",
      .command = "volume-start",
      .parse = volume_start_parse,
      .done = "volume start: $V: success",
      .failed = "volume start: $V: failed$M",
      .json = volume_changed_json,
      .show_xml = changed_xml,
      .element = "volStart" },
    { .pattern = "volume statedump <VOLNAME> [[nfs|quotad] [all|mem|iobuf|callpool|priv|fd|inode|"
                 "history]... | [client <hostname:process-id>]]",
      .list = HELP_VOLUME,
      .help = "dump the state of bricks to " STATEDUMP_DIR,
      .command = "volume-statedump",
      .parse = volume_statedump_parse,
      .done = "volume statedump: success",
      .failed = "volume statedump: failed$M",
      .show_xml = generic_xml,
      .element = "volStatedump",
      .xml_done = "Volume statedump successful" },
    { .pattern = "volume status [all | <VOLNAME> [nfs|shd|<BRICK>|quotad]] [detail|clients|mem|"
                 "inode|fd|callpool|tasks|client-list]",
      .list = HELP_VOLUME,
      .help = "show the processes of volumes and their activity",
      .command = "volume-status",
      .parse = volume_status_parse,
      .failed = "$m",
      .show = volume_status_show,
      .json = volume_status_json,
      .show_xml = volume_status_xml },
    { .pattern = "volume stop <VOLNAME> [force]",
      .list = HELP_VOLUME,
      .help = "stop the bricks of a volume",
      .command = "volume-stop",
      .parse = volume_stop_parse,
      .done = "volume stop: $V: success",
      .failed = "volume stop: $V: failed$M",
      .json = volume_changed_json,
      .show_xml = changed_xml,
      .element = "volStop" },
    { .pattern = "volume sync <HOSTNAME> [all|<VOLNAME>]",
      .list = HELP_VOLUME,
      .help = "synchronize the configuration with another server",
      .command = "volume-sync",
      .parse = volume_sync_parse,
      .done = "volume sync: success",
      .failed = "volume sync: failed$M",
      .show_xml = generic_xml,
      .element = "volSync",
      .xml_done = "volume sync: success",
      .xml_failed = "volume sync: failed$M" },
    { .pattern = "volume top <VOLNAME> {open|read|write|opendir|readdir|clear} [nfs|brick <brick>] "
                 "[list-cnt <value>] | {read-perf|write-perf} [bs <size> count <count>] [brick "
                 "<brick>] [list-cnt <value>]",
      .list = HELP_VOLUME,
      .help = "show the files that are used most",
      .command = "volume-top",
      .flags = ORDER_FAILS_AS_TEXT,
      .parse = volume_top_parse,
      .failed = "$m\nvolume top unsuccessful",
      .show = volume_top_show,
      .json = volume_top_json,
      .show_xml = volume_top_xml },
    { .pattern = "volume trash <VOLNAME> {list [<PATH>] | restore [<PATH> [<DESTINATION>]] | "
                 "purge [<PATH>]} [within <DURATION>] [owner <USER>]",
      .list = HELP_NONE,
      .help = "show, bring back or discard deleted files",
      .command = "volume-trash",
      .flags = ORDER_XML_FAILS | ORDER_NO_INITIAL,
      .parse = volume_trash_parse,
      .failed = "volume trash: failed$M",
      .show = trash_show,
      .json = trash_json,
      .show_xml = trash_xml,
      .element = "volTrash" },
    { .pattern = "volume du <VOLNAME> [<PATH>] [owner <USER>] [list-cnt <N>]",
      .list = HELP_NONE,
      .help = "list the largest directories, and how much of each is a year old",
      .command = "volume-du",
      .flags = ORDER_XML_FAILS | ORDER_NO_INITIAL,
      .parse = volume_du_parse,
      .failed = "volume du: failed$M",
      .show = du_show,
      .json = du_json,
      .show_xml = derived_xml,
      .element = "volDu" },
    { .pattern = "volume locks <VOLNAME> [<PATH>]",
      .list = HELP_NONE,
      .help = "list who has which files open or locked",
      .command = "volume-locks",
      .flags = ORDER_XML_FAILS | ORDER_VERB_IN_FULL,
      .parse = volume_locks_parse,
      .failed = "volume locks: failed$M",
      .show = volume_locks_show,
      .json = volume_locks_json,
      .show_xml = derived_xml,
      .element = "volLocks" },
    { .pattern = "volume read-only <VOLNAME> [user <USER> {on|off} [force]]",
      .list = HELP_NONE,
      .help = "refuse one user's changes at once, allow them again, or list such users",
      .command = "volume-read-only",
      .flags = ORDER_XML_FAILS | ORDER_VERB_IN_FULL,
      .parse = volume_read_only_parse,
      .failed = "volume read-only: failed$M",
      .show = volume_read_only_show,
      .json = volume_read_only_json,
      .show_xml = derived_xml,
      .element = "volReadOnly" },

    /* --- bitrot and quota -------------------------------------------------------------------- */
    { .pattern = "volume bitrot <VOLNAME> scrub {pause|resume|status|ondemand}",
      .list = HELP_BITROT,
      .help = "pause, resume, start or query the scrubber",
      .command = "volume-bitrot",
      .flags = ORDER_XML_FAILS,
      .parse = volume_bitrot_parse,
      .show = bitrot_show,
      .failed = "Bitrot command failed : $m",
      .show_xml = envelope_xml },
    { .pattern = "volume bitrot <VOLNAME> scrub-frequency {hourly|daily|weekly|biweekly|monthly}",
      .list = HELP_BITROT,
      .help = "how often all files are read" },
    { .pattern = "volume bitrot <VOLNAME> scrub-throttle {lazy|normal|aggressive}",
      .list = HELP_BITROT,
      .help = "limit the load that the scrubber causes" },
    { .pattern = "volume bitrot <VOLNAME> signer-threads <count>",
      .list = HELP_BITROT,
      .help = "accepted; each brick signs one file at a time" },
    { .pattern = "volume bitrot <VOLNAME> signing-time <time-in-secs>",
      .list = HELP_BITROT,
      .help = "how long after a write the data is signed" },
    { .pattern = "volume bitrot <VOLNAME> {enable|disable}",
      .list = HELP_BITROT,
      .help = "detect silent data corruption, and repair it from replicas" },
    { .pattern = "volume bitrot help",
      .list = HELP_BITROT,
      .flags = ORDER_IS_LOCAL,
      .help = "show the commands for bitrot",
      .parse = help_list_parse },

    { .pattern = "volume inode-quota <VOLNAME> enable",
      .list = HELP_QUOTA,
      .help = "enable limits on the number of files",
      .command = "volume-quota",
      .parse = volume_inode_quota_parse,
      .done = "volume quota : success",
      .failed = "quota command failed : $m",
      .show_xml = quota_xml },
    { .pattern = "volume quota <VOLNAME> {alert-time|soft-timeout|hard-timeout} {<time>}",
      .list = HELP_QUOTA,
      .help = "set the intervals of usage checks and alerts",
      .command = "volume-quota",
      .flags = ORDER_IS_LONG,
      .parse = volume_quota_parse,
      .show = quota_show,
      .failed = "quota command failed : $m",
      .show_xml = quota_xml },
    { .pattern = "volume quota <VOLNAME> {enable|disable|list [<path> ...]| list-objects "
                 "[<path> ...] | remove <path>| remove-objects <path> | default-soft-limit "
                 "<percent>}",
      .list = HELP_QUOTA,
      .help = "manage quotas; verify recounts their usage; list also takes user or group" },
    { .pattern = "volume quota <VOLNAME> {limit-objects <path> <number> [<percent>]}",
      .list = HELP_QUOTA,
      .help = "limit the number of files in a directory, or likewise of a user or group" },
    { .pattern = "volume quota <VOLNAME> {limit-usage <path> <size> [<percent>]}",
      .list = HELP_QUOTA,
      .help = "limit the size of a directory; instead of a path: {user|group} {<name>|default}" },
    { .pattern = "volume quota help",
      .list = HELP_QUOTA,
      .flags = ORDER_IS_LOCAL,
      .help = "show the commands for quota",
      .parse = help_list_parse },

/* --- snapshots --------------------------------------------------------------------------- */
#define SNAPSHOT(line, what, text, as_text, as_xml, as_json)                                       \
    {                                                                                              \
        .pattern = "snapshot " line, .list = HELP_SNAPSHOT, .help = text, .command = "snapshot",   \
        .parse = snapshot_parse, .failed = what ": failed: $m",                                    \
        .failed_too = "Snapshot command failed", .show = as_text, .show_xml = as_xml,              \
        .json = as_json, .flags = ORDER_IS_LONG                                                    \
    }
    SNAPSHOT("activate <snapname> [force]", "snapshot activate", "start a snapshot's bricks",
             snapshot_done_show, snapshot_done_xml, snapshot_changed_json),
    SNAPSHOT("clone <clonename> <snapname>", "snapshot clone",
             "create a volume from a snapshot",
             snapshot_done_show, snapshot_done_xml, snapshot_changed_json),
    SNAPSHOT("config [volname] ([snap-max-hard-limit <count>] [snap-max-soft-limit <percent>]) | "
             "([auto-delete <enable|disable>])| ([activate-on-create <enable|disable>])",
             "Snapshot Config ", "show or set snapshot limits and automatic deletion",
             snapshot_configure_show, snapshot_configure_xml, snapshot_config_json),
    SNAPSHOT("create <snapname> <volname> [no-timestamp] [description <description>]",
             "snapshot create", "take a snapshot of a volume",
             snapshot_done_show, snapshot_done_xml, snapshot_changed_json),
    SNAPSHOT("deactivate <snapname>", "snapshot deactivate", "stop a snapshot's bricks",
             snapshot_done_show, snapshot_done_xml, snapshot_changed_json),
    SNAPSHOT("delete (all | snapname | volume <volname>)", "snapshot delete", "remove snapshots",
             snapshot_delete_show, snapshot_delete_xml, snapshots_json),
    { .pattern = "snapshot help",
      .list = HELP_SNAPSHOT,
      .flags = ORDER_IS_LOCAL,
      .help = "show the commands for snapshots",
      .parse = help_list_parse },
    SNAPSHOT("info [(snapname | volume <volname>)]", "Snapshot info ", "show details of snapshots",
             snapshot_info_show, snapshot_info_xml, snapshots_json),
    SNAPSHOT("list [volname]", "Snapshot list ", "show the names of snapshots", snapshot_list_show,
             snapshot_list_xml, snapshots_json),
    SNAPSHOT("restore <snapname>", "snapshot restore",
             "restore a volume from a snapshot; with <PATH>, only that, while the volume is in use",
             snapshot_done_show, snapshot_done_xml, snapshot_changed_json),
    { .pattern = "snapshot restore <snapname> <PATH> [to <NEW-PATH>] [owner <USER>] "
                 "[force | no-undo]",
      .list = HELP_NONE,
      .help = "restore one file or directory while the volume is in use" },
    SNAPSHOT("status [(snapname | volume <volname>)]", "Snapshot Status ",
             "show the bricks of snapshots", snapshot_status_show, snapshot_status_xml,
             snapshots_json),
    { .pattern = "snapshot diff <snapname> [<other>] [<PATH>]",
      .list = HELP_NONE,
      .help = "list what has changed since a snapshot",
      .command = "snapshot",
      .flags = ORDER_IS_LONG | ORDER_VERB_IN_FULL,
      .parse = snapshot_diff_parse,
      .failed = "snapshot diff: failed: $m",
      .show = snapshot_diff_show,
      .json = snapshot_diff_json },
#define SNAPSHOT_HOLD(verb, words, text)                                                           \
    {                                                                                              \
        .pattern = "snapshot " verb words, .list = HELP_NONE, .help = text, .command = "snapshot", \
        .parse = snapshot_parse, .failed = "snapshot " verb ": failed: $m",                        \
        .show = snapshot_done_show, .json = snapshot_changed_json, .flags = ORDER_VERB_IN_FULL     \
    }
    SNAPSHOT_HOLD("hold", " <snapname> [force]", "keep a snapshot from being deleted"),
    SNAPSHOT_HOLD("release", " <snapname>", "end the hold on a snapshot"),
    { .pattern = "snapshot repair [(all | snapname | volume <volname>) "
                 "[plan | status | stop | force]]",
      .list = HELP_NONE,
      .help = "rebuild the copies that snapshots have lost with a disk",
      .command = "snapshot",
      .run = snapshot_repair_run },
    { .pattern = "snapshot schedule [<volname> [<name> (every <interval> [at <HH:MM>] "
                 "keep <count> | off)]]",
      .list = HELP_NONE,
      .help = "show or set the schedules of snapshots",
      .command = "snapshot",
      .parse = snapshot_parse,
      .failed = "snapshot schedule: failed: $m",
      .show = snapshot_schedule_show,
      .json = snapshot_schedules_json },

    /* --- what else there is ------------------------------------------------------------------ */
    { .pattern = "health [<VOLNAME>] [--watch] [--json]",
      .list = HELP_NONE,
      .flags = ORDER_IS_LOCAL | ORDER_IN_FULL,
      .command = "health",
      .run = health_run },
    { .pattern = "get-state [<daemon>] [[odir </path/to/output/dir/>] [file <filename>]] "
                 "[detail|volumeoptions]",
      .list = HELP_GLOBAL,
      .help = "write glusterd's state to a file",
      .command = "get-state",
      .parse = get_state_parse,
      .failed = "Failed to get daemon state$M",
      .show = get_state_show },
    { .pattern = "global help",
      .list = HELP_GLOBAL,
      .flags = ORDER_IS_LOCAL,
      .help = "show the other commands",
      .parse = help_list_parse },
    { .pattern = "nfs-ganesha {enable| disable} ",
      .list = HELP_GLOBAL,
      .flags = ORDER_IS_LOCAL,
      .help = "export volumes with NFS-Ganesha (not in this version)",
      .parse = nfs_ganesha_parse },

    /* --- clients of a secured pool ----------------------------------------------------------- */
    { .pattern = "client add <NAME> <VOLNAME>[:<DIRECTORY>] [read-only] [root-squash] "
                 "[valid <DURATION>]",
      .list = HELP_CLIENT,
      .flags = ORDER_IN_FULL | ORDER_XML_FAILS,
      .help = "let a client use a volume, and print a new client's token",
      .command = "client-add",
      .parse = client_add_parse,
      .failed = "client add: failed$M",
      .show = client_token_show,
      .show_xml = derived_xml,
      .element = "clientToken",
      .json = client_token_json },
    { .pattern = "client help",
      .list = HELP_CLIENT,
      .flags = ORDER_IN_FULL | ORDER_IS_LOCAL,
      .help = "show these commands",
      .parse = help_list_parse },
    { .pattern = "client list",
      .list = HELP_CLIENT,
      .flags = ORDER_IN_FULL | ORDER_XML_FAILS,
      .help = "show the clients of a secured pool",
      .command = "client-list",
      .parse = nothing_parse,
      .failed = "client list: failed$M",
      .show = client_list_show,
      .show_xml = derived_xml,
      .element = "clientList",
      .json = client_list_json },
    { .pattern = "client remove <NAME> [<VOLNAME>[:<DIRECTORY>]]",
      .list = HELP_CLIENT,
      .flags = ORDER_IN_FULL | ORDER_XML_FAILS,
      .help = "end a client's access",
      .command = "client-remove",
      .parse = client_remove_parse,
      .failed = "client remove: failed$M",
      .done = "client remove: success",
      .show_xml = peer_note_xml },
    { .pattern = "client token <NAME> [valid <DURATION>]",
      .list = HELP_CLIENT,
      .flags = ORDER_IN_FULL | ORDER_XML_FAILS,
      .help = "print a new token, with which the client replaces its key",
      .command = "client-token",
      .parse = client_token_parse,
      .failed = "client token: failed$M",
      .show = client_token_show,
      .show_xml = derived_xml,
      .element = "clientToken",
      .json = client_token_json },

#define MONITORING(noun, verb, arguments, text)                                                    \
    {                                                                                              \
        .pattern = #noun " " verb arguments, .list = HELP_MONITORING, .help = text,                \
        .command = #noun, .element = verb, .parse = noun##_parse,                                  \
        .failed = #noun " " verb ": failed$M", .show = noun##_show                                 \
    }
#define MONITORING_HELP(noun)                                                                      \
    {                                                                                              \
        .pattern = noun " help", .list = HELP_MONITORING, .flags = ORDER_IS_LOCAL,                 \
        .help = "show these commands", .parse = help_list_parse                                    \
    }
    MONITORING_HELP("console"),
    MONITORING(console, "start", " [listen [<ADDRESS>:]<PORT>] [cert <FILE> key <FILE>]",
               "turn on this server's read-only web console"),
    MONITORING(console, "status", "", "show its address and token"),
    MONITORING(console, "stop", "", "turn it off and discard its token"),
    { .pattern = "events [volume <VOLNAME>] [severity <LEVEL>] [since <AGE|DATE>] [last <COUNT>]",
      .list = HELP_MONITORING,
      .help = "show what has changed in the pool, and when",
      .command = "events",
      .parse = events_parse,
      .failed = "events: failed$M",
      .show = events_show },
    MONITORING_HELP("events"),
    { .pattern = "jobs [<VOLNAME>]",
      .list = HELP_MONITORING,
      .flags = ORDER_XML_FAILS,
      .help = "list the pool's background work, its progress and what it waits for",
      .command = "jobs",
      .parse = jobs_parse,
      .failed = "jobs: failed$M",
      .show = jobs_show,
      .json = jobs_json,
      .show_xml = derived_xml,
      .element = "jobs" },
    { .pattern = "top [<VOLNAME>] [by {process|client|user|directory}] "
                 "[sort {load|operations|read|written|waiting}]",
      .list = HELP_MONITORING,
      .flags = ORDER_IS_LOCAL,
      .help = "show who keeps the bricks busy, and who waits for whose lock",
      .command = "top",
      .run = top_run },
    MONITORING(webhook, "add", " <URL> [severity <LEVEL>] [ca <FILE>] [token <TOKEN>]",
               "post this server's events to a URL"),
    MONITORING_HELP("webhook"),
    MONITORING(webhook, "list", "", "show the webhooks and their backlog"),
    MONITORING(webhook, "remove", " <URL>", "stop posting to a URL"),
    MONITORING(webhook, "test", " <URL>", "post a test event to a webhook"),

    { .pattern = "system:: copy file [<filename>]",
      .list = HELP_SYSTEM,
      .flags = ORDER_IS_LOCAL,
      .help = "copy a file to all servers (not in this version)",
      .parse = absent_parse },
    { .pattern = "system:: execute <command> <args>",
      .list = HELP_SYSTEM,
      .flags = ORDER_IS_LOCAL,
      .help = "accept `gsec_create`, which geo-replication no longer needs",
      .parse = execute_parse },
    { .pattern = "system:: fsm log [<peer-name>]",
      .list = HELP_SYSTEM,
      .flags = ORDER_IS_LOCAL,
      .help = "show a peer's state transitions (not in this version)",
      .parse = absent_parse },
    { .pattern = "system:: getspec <VOLNAME>",
      .list = HELP_SYSTEM,
      .help = "show a volume's client volfile",
      .command = "getspec",
      .parse = getspec_parse,
      .show = field_show,
      .element = "text" },
    { .pattern = "system:: getwd",
      .list = HELP_SYSTEM,
      .help = "show where glusterd keeps its files",
      .command = "getwd",
      .parse = nothing_parse,
      .show = field_show,
      .element = "directory" },
    { .pattern = "system:: help",
      .list = HELP_SYSTEM,
      .flags = ORDER_IS_LOCAL,
      .help = "show these commands",
      .parse = help_list_parse },
    { .pattern = "system:: mount <label> <args...>",
      .list = HELP_SYSTEM,
      .flags = ORDER_IS_LOCAL,
      .help = "let glusterd mount a volume (not in this version)",
      .parse = absent_parse },
    { .pattern = "system:: portmap brick2port <BRICK>",
      .list = HELP_SYSTEM,
      .help = "show the port of a brick",
      .command = "portmap",
      .parse = portmap_parse,
      .show = field_show,
      .element = "port" },
    { .pattern = "system:: umount <path> [lazy]",
      .list = HELP_SYSTEM,
      .flags = ORDER_IS_LOCAL,
      .help = "unmount what glusterd has mounted (not in this version)",
      .parse = absent_parse },
    { .pattern = "system:: uuid get",
      .list = HELP_SYSTEM,
      .help = "show this server's UUID",
      .command = "uuid-get",
      .parse = nothing_parse,
      .failed = "$m",
      .show = uuid_show,
      .json = uuid_json,
      .show_xml = uuid_xml },
    { .pattern = "system:: uuid reset",
      .list = HELP_SYSTEM,
      .help = "give this server a new UUID",
      .command = "uuid-reset",
      .parse = uuid_reset_parse,
      .done = "resetting the peer uuid has been successful",
      .failed = "$m" },
};

/* --- finding a command ------------------------------------------------------------------------ */

struct fixed_word { /* of a pattern; bytes 0: there is none */
    const char *text;
    size_t bytes;
};

/* A pattern's fixed words end where something is to be filled in or chosen. */
static struct fixed_word fixed_word(const struct order_kind *kind, unsigned index)
{
    const char *at = kind->pattern;

    for (;; index--) {
        at += strspn(at, " ");
        size_t bytes = strcspn(at, " ");
        if (!*at || strchr("<[{(", *at))
            return (struct fixed_word){};
        if (index == 0)
            return (struct fixed_word){ at, bytes };
        at += bytes;
    }
}

static bool is_same(struct fixed_word a, struct fixed_word b)
{
    return a.bytes == b.bytes && memcmp(a.text, b.text, a.bytes) == 0;
}

/* The first kind alive that has no fixed word at index. Those after it with the same words are
 * there for the help. */
static const struct order_kind *kind_that_ends(const bool alive[ARRAY_SIZE(kinds)], unsigned index)
{
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++)
        if (alive[i] && !fixed_word(&kinds[i], index).bytes)
            return &kinds[i];
    return NULL;
}

/* Of the kinds alive, those whose word at index is `word`, or alone begins so, stay alive. Where a
 * name may stand as well, only the whole word counts: `volume quota h` is about a volume h. */
static bool narrow(bool alive[ARRAY_SIZE(kinds)], unsigned index, const char *word)
{
    struct fixed_word typed = { word, strlen(word) }, meant = {};
    bool is_ambiguous = index > 0 && kind_that_ends(alive, index);

    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++) {
        struct fixed_word fixed = alive[i] ? fixed_word(&kinds[i], index) : (struct fixed_word){};
        if (fixed.bytes < typed.bytes || typed.bytes == 0 ||
            memcmp(fixed.text, typed.text, typed.bytes) != 0)
            continue;
        if (fixed.bytes == typed.bytes) {
            meant = fixed;
            is_ambiguous = false;
            break;
        }
        /* Among the pool's commands it is the second word that would take an abbreviation. */
        if (kinds[i].flags & ORDER_IN_FULL && index == (strncmp(kinds[i].pattern, "pool ", 5) == 0))
            continue;
        if (index == 1 && typed.bytes == 1 && kinds[i].flags & ORDER_NO_INITIAL)
            continue;
        if (index == 1 && kinds[i].flags & ORDER_VERB_IN_FULL)
            continue;
        is_ambiguous |= meant.bytes && !is_same(meant, fixed);
        meant = fixed;
    }
    if (!meant.bytes || is_ambiguous)
        return false;
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++)
        alive[i] = alive[i] && is_same(fixed_word(&kinds[i], index), meant);
    return true;
}

static void command_hint(const bool alive[ARRAY_SIZE(kinds)], unsigned index, const char *word)
{
    struct nearest nearest = { .typed = word };

    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++) {
        const struct fixed_word fixed = fixed_word(&kinds[i], index);
        if (alive[i])
            nearest_offer(&nearest, fixed.text, fixed.bytes);
    }
    if (nearest.name[0] && strncmp(nearest.name, word, strlen(word)) != 0) /* else: ambiguous */
        complain("Hint: did you mean %s?", nearest.name);
}

const struct order_kind *table_find(char **words, unsigned count, unsigned *ret_fixed)
{
    bool alive[ARRAY_SIZE(kinds)];
    unsigned at = 0;

    memset(alive, true, sizeof(alive));
    while (at < count && narrow(alive, at, words[at]))
        at++;
    const struct order_kind *kind = at ? kind_that_ends(alive, at) : NULL;
    if (kind) {
        *ret_fixed = at;
        return kind;
    }
    if (at < count)
        say("unrecognized word: %s (position %u)\n", words[at], at);
    else
        say("unrecognized command\n");
    usage_general();
    if (at < count)
        command_hint(alive, at, words[at]);
    return NULL;
}

void table_complete(char **words, unsigned count, const char *start, completion_fn *found,
                    void *arg)
{
    bool alive[ARRAY_SIZE(kinds)];
    struct fixed_word last = {};

    memset(alive, true, sizeof(alive));
    for (unsigned i = 0; i < count; i++)
        if (!narrow(alive, i, words[i]))
            return;
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++) {
        struct fixed_word fixed = alive[i] ? fixed_word(&kinds[i], count) : (struct fixed_word){};
        if (!fixed.bytes || (last.bytes && is_same(fixed, last)) ||
            strncmp(fixed.text, start, strlen(start)) != 0)
            continue;
        char word[64];
        snprintf(word, sizeof(word), "%.*s", (int)fixed.bytes, fixed.text);
        found(word, arg);
        last = fixed;
    }
}

/* --- help ------------------------------------------------------------------------------------- */

/* Rows behind a command that do nothing themselves are other ways to write it. */
void usage_print(const struct order_kind *kind)
{
    complain("\nUsage:\n%s", kind->pattern);
    for (kind++; kind < kinds + ARRAY_SIZE(kinds) && !kind->command && !kind->parse; kind++)
        complain("%s", kind->pattern);
    complain("%s", "");
}

void usage_general(void)
{
    say(" Usage: gluster [options] <help> <peer> <pool> <volume>\n"
        " Options:\n"
        " --help  Shows the help information\n"
        " --version  Shows the version\n"
        " --print-logdir  Shows the log directory\n"
        " --print-statedumpdir Shows the state dump directory\n");
}

void help_general(void)
{
    static const struct {
        const char *line, *help;
    } rows[] = {
        { "peer help", "commands for the servers of the pool; see also pool help and client help" },
        { "volume help", "commands for volumes; see also volume trash, du and modernize" },
        { "volume bitrot help", "commands for bitrot detection" },
        { "volume quota help", "commands for the quotas of directories, users and groups" },
        { "snapshot help", "commands for snapshots; see also snapshot schedule and repair" },
        { "global help", "other commands; see also health, top, jobs and console help" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        say(" %-25s- %s", rows[i].line, rows[i].help);
    say("%s", "");
}

void help_print(enum help_list list)
{
    static const char *const titles[] = {
        [HELP_PEER] = "gluster peer commands\n======================",
        [HELP_VOLUME] = "gluster volume commands\n========================",
        [HELP_BITROT] = "gluster bitrot commands\n========================",
        [HELP_QUOTA] = "gluster quota commands\n=======================",
        [HELP_SNAPSHOT] = "gluster snapshot commands\n=========================",
        [HELP_GLOBAL] = "gluster global commands\n========================",
        [HELP_MONITORING] = "gluster monitoring commands\n===========================",
        [HELP_CLIENT] = "gluster client commands\n=======================",
        [HELP_NONE] = NULL,
    };

    if (titles[list])
        say("\n%s\n", titles[list]);
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++)
        if (kinds[i].list == list)
            say("%s - %s", kinds[i].pattern, kinds[i].help);
    if (titles[list])
        say("\n");
}

void help_print_all(void)
{
    static const enum help_list lists[] = { HELP_PEER,  HELP_VOLUME,   HELP_BITROT,
                                            HELP_QUOTA, HELP_SNAPSHOT, HELP_GLOBAL };

    for (unsigned i = 0; i < ARRAY_SIZE(lists); i++)
        help_print(lists[i]);
    say("\n");
}
