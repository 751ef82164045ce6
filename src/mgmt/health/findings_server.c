/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about the pool, its servers, their daemons and their certificates. */
#include <stdlib.h>

#include "mgmt/health/findings.h"
#include "mgmt/pool/peers.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    CLOCK_SKEW_MAX_MS = 2000,
    RECONNECT_MS = 10000, /* that clients get after a brick has started */
    STATE_FREE_MIN = 1 << 20,
    CERTIFICATE_WARNING_S = 30 * 24 * 3600
};

bool finding_pool_is_mixed(const struct finding *f)
{
    for_each_in(server, f->report, "servers")
        if (field_is(server, "state", "glusterfs") || field_is(server, "state", "too-old"))
            return true;
    return false;
}

static void pool_no_quorum(struct finding *f)
{
    const char *missing = NULL;

    for_each_in(server, f->report, "servers")
        if (!missing && field_is(server, "state", "unreachable"))
            missing = field_text(server, "name");
    if (command_truth(f->report, "quorum") || finding_pool_is_mixed(f))
        return;
    finding_text(f, "Too few servers of the pool are available for configuration changes.");
    if (missing)
        finding_fix(f, missing, "systemctl start glusterd");
}

static void restart_unfinished(struct finding *f)
{
    const json_t *restart = json_object_get(f->report, "restart");

    if (!json_is_object(restart))
        return;
    finding_text(f, "A rolling restart has finished %lld of %s.", field_number(restart, "done"),
                 human_count(field_number(restart, "servers"), "server", "servers").text);
    finding_fix(f, NULL, "gluster pool restart");
}

/* --- servers ---------------------------------------------------------------------------------- */

static bool is_at_risk_without(const json_t *volume, const char *server)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks")
            if (field_is(brick, "server", server) && field_is(brick, "state", "unknown") &&
                command_number(set, "redundancy", -1) == 0)
                return true;
    return false;
}

static bool is_served_by(const json_t *volume, const char *server)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks")
            if (field_is(brick, "server", server) && !field_is(brick, "state", "stopped"))
                return true;
    return false;
}

/* A sentence and a blank, or "". A volume that is unavailable has a finding of its own. */
static json_t *outage_risk(const struct finding *f)
{
    const char *first = NULL;
    long long count = 0;

    for_each_in(volume, f->report, "volumes")
        if (is_at_risk_without(volume, f->name) && count++ == 0)
            first = field_text(volume, "name");
    if (count <= 1)
        return count ? json_sprintf("Volume %s cannot survive another failure. ", first)
                     : json_string("");
    return json_sprintf("Volume %s and %s cannot survive another failure. ", first,
                        human_count(count - 1, "other", "others").text);
}

static json_t *outage_volumes(const struct finding *f)
{
    json_t *names = json_array();

    for_each_in(volume, f->report, "volumes")
        if (is_served_by(volume, f->name))
            json_array_append(names, json_object_get(volume, "name"));
    return names;
}

static void server_unreachable(struct finding *f)
{
    const long long missing = field_number(f->server, "bricks") -
                              field_number(f->server, "bricks-up");

    if (!field_is(f->server, "state", "unreachable"))
        return;
    json_auto_t *risk = outage_risk(f);
    if (missing > 0)
        finding_text(f, "%sServer %s is unreachable, and with it %s.",
                     json_string_value(risk) ?: "", f->name,
                     human_count(missing, "brick", "bricks").text);
    else
        finding_text(f, "glusterd on %s is unreachable.", f->name);
    finding_fix(f, f->name, "systemctl start glusterd");
    field_put(f->row, "affects", outage_volumes(f));
}

static void server_rejected(struct finding *f)
{
    if (!field_is(f->server, "state", "rejected"))
        return;
    finding_text(f, "Servers %s and %s do not trust each other: one has lost its log or its key.",
                 field_text(f->report, "server"), f->name);
    if (command_truth(f->report, "quorum"))
        finding_fix(f, field_text(f->report, "server"), "gluster peer probe %s", f->name);
    else
        finding_fix(f, f->name, "gluster peer probe %s", field_text(f->report, "server"));
}

static void server_diverged(struct finding *f)
{
    const char *here = field_text(f->report, "server");

    if (!field_is(f->server, "state", "diverged"))
        return;
    finding_text(f, "Servers %s and %s have made different changes since a 'pool survive'.", here,
                 f->name);
    finding_fix(f, here, "gluster pool survive without %s force", f->name);
    finding_advice(f,
                   "This keeps the configuration of %s and discards the changes made on %s. To "
                   "keep those instead, follow the advice of 'gluster health' there.",
                   here, f->name);
}

static void server_too_old(struct finding *f)
{
    if (!field_is(f->server, "state", "too-old"))
        return;
    finding_text(f, "Server %s " PEER_TOO_OLD_TEXT ".", f->name);
    finding_fix(f, f->name, "apt install mortar-server");
}

static void server_outdated(struct finding *f)
{
    if (field_is(f->server, "state", "glusterfs")) {
        finding_text(f, "Server %s still runs GlusterFS.", f->name);
        finding_fix(f, f->name, "apt install mortar-server");
        finding_advice(f, "Follow the migration guide, one server at a time. Until the last one "
                          "runs Mortar, changes of the configuration are refused.");
    } else if (command_truth(f->server, "outdated")) {
        finding_text(f, "glusterd on %s runs a program that has since been replaced.", f->name);
        finding_fix(f, f->name, "systemctl restart glusterd");
    }
}

static void program_outdated(struct finding *f)
{
    const long long count = field_number(f->server, "outdated-processes");

    if (count == 0)
        return;
    finding_text(f, "On %s, %s still run%s the program from before the last upgrade.", f->name,
                 human_count(count, "process", "processes").text, count == 1 ? "s" : "");
    finding_fix(f, NULL, "gluster pool restart");
}

static bool is_state_full(const json_t *server)
{
    return command_number(server, "state-free", STATE_FREE_MIN) < STATE_FREE_MIN;
}

static void server_behind(struct finding *f)
{
    const long long changes = field_number(f->server, "changes-behind");

    if (changes == 0 || is_state_full(f->server))
        return;
    finding_text(f, "Server %s is connected, but lacks %s of the configuration.", f->name,
                 human_count(changes, "change", "changes").text);
    finding_fix(f, f->name, "tail /var/log/glusterfs/glusterd.log");
}

static void state_full(struct finding *f)
{
    if (!is_state_full(f->server))
        return;
    finding_text(f, "glusterd's working directory on %s is full or read-only.", f->name);
    finding_fix(f, f->name, "df /var/lib/glusterd");
}

/* Blames the minority, so that every server names the same clock. */
static void clock_skew(struct finding *f)
{
    const long long own_ms = field_number(f->server, "clock-offset-ms");
    const json_t *other = NULL;
    unsigned agreeing = 0, differing = 0;

    for_each_in(server, f->report, "servers") {
        if (!field_is_known(server, "clock-offset-ms"))
            continue;
        const bool agrees = llabs(field_number(server, "clock-offset-ms") - own_ms) <=
                            CLOCK_SKEW_MAX_MS;
        agreeing += agrees;
        differing += !agrees;
        other = agrees ? other : server;
    }
    if (!field_is_known(f->server, "clock-offset-ms") || differing < agreeing)
        return;
    const long long skew_ms = own_ms - field_number(other, "clock-offset-ms");
    finding_text(f, "The clock of %s is %s %s that of %s.", f->name,
                 human_seconds((llabs(skew_ms) + 500) / 1000).text,
                 skew_ms > 0 ? "ahead of" : "behind", field_text(other, "name"));
    finding_fix(f, f->name, "timedatectl set-ntp true");
}

static void exports_rejected(struct finding *f)
{
    if (field_is_known(f->daemon, "exports-error"))
        finding_text(f, "The NFS server on %s has rejected its exports or netgroups file: %s.",
                     f->name, field_text(f->daemon, "exports-error"));
}

static void nfs_unregistered(struct finding *f)
{
    if (!command_truth(f->daemon, "unregistered"))
        return;
    finding_text(
        f, "The NFS server on %s cannot register with rpcbind, so new mounts and locks fail there.",
        f->name);
    finding_fix(f, f->name, "systemctl restart rpcbind");
}

/* NULL: that brick is down, or has only just started. */
static const json_t *serving_brick_find(const json_t *report, const char *name)
{
    for_each_in(volume, report, "volumes")
        for_each_in(set, volume, "sets")
            for_each_in(brick, set, "bricks")
                if (field_is(brick, "name", name) && field_is(brick, "state", "up") &&
                    field_number(brick, "uptime-ms") >= RECONNECT_MS)
                    return brick;
    return NULL;
}

static void nfs_cut_off(struct finding *f)
{
    const json_t *first = NULL;
    unsigned count = 0;

    for_each_in(name, f->daemon, "unreachable-bricks") {
        const json_t *brick = serving_brick_find(f->report, json_string_value(name) ?: "");
        first = first ?: brick;
        count += brick != NULL;
    }
    if (first)
        finding_text(f, "The NFS server on %s cannot reach %s%s %s on port %lld.", f->name,
                     human_count(count, "running brick", "running bricks").text,
                     count > 1 ? ", such as" : ":", field_text(first, "name"),
                     field_number(first, "port"));
}

static void daemon_down(struct finding *f)
{
    const char *kind = field_text(f->daemon, "kind");
    const char *volume = command_text(f->daemon, "volume", NULL);

    if (!field_is_known(f->daemon, "error"))
        return;
    finding_text(f, "The %s daemon%s%s cannot start on %s: %s.",
                 strcmp(kind, "shd") == 0   ? "heal"
                 : strcmp(kind, "nfs") == 0 ? "NFS"
                                            : kind,
                 volume ? " of volume " : "", volume ? volume : "", f->name,
                 field_text(f->daemon, "error"));
    for (unsigned i = 0; !volume && i < f->config->volume_count; i++)
        if (f->config->volumes[i]->status == VOLUME_STARTED)
            volume = f->config->volumes[i]->name;
    finding_fix(f, NULL, "gluster volume start %s force", volume ? volume : "<VOLUME>");
}

/* --- certificates ----------------------------------------------------------------------------- */

/* The new certificate goes beside the old one: it works only once the other hosts trust it. */
static void certificate_advise(struct finding *f)
{
    AUTO_FREE char *path = shell_word(field_text(f->certificate, "path"));
    AUTO_FREE char *key = shell_word(field_text(f->certificate, "key"));

    if (!field_is_known(f->certificate, "key")) {
        finding_advice(f, "Add its successor to that file, or remove it if its host is gone.");
    } else if (command_truth(f->certificate, "self-signed")) {
        finding_fix(f, f->name, "openssl x509 -in %s -key %s -days 3650 -out %s.new", path, key,
                    path);
        finding_advice(f, "Then replace the old certificate with the new one in the CA list of "
                          "every host, and rename the new file over the old one.");
    } else {
        finding_fix(f, f->name, "openssl x509 -x509toreq -in %s -key %s -out %s.csr", path, key,
                    path);
        finding_advice(f, "Then have your authority sign the request, and install the result.");
    }
}

static void certificate_expired(struct finding *f)
{
    const long long left_s = field_number(f->certificate, "seconds-left");

    if (left_s > 0 || !field_is_known(f->certificate, "key"))
        return;
    finding_text(f, "Certificate %s on %s expired %s ago. New connections fail.",
                 field_text(f->certificate, "path"), f->name, human_seconds(-left_s).text);
    certificate_advise(f);
}

/* An expired entry of the CA list is not critical: it may belong to a host that is gone. */
static void certificate_expiring(struct finding *f)
{
    const long long left_s = field_number(f->certificate, "seconds-left");

    if (left_s > CERTIFICATE_WARNING_S || (left_s <= 0 && field_is_known(f->certificate, "key")))
        return;
    finding_text(f, "Certificate %s in %s on %s %s %s%s.", field_text(f->certificate, "subject"),
                 field_text(f->certificate, "path"), f->name, left_s > 0 ? "expires in" : "expired",
                 human_seconds(llabs(left_s)).text, left_s > 0 ? "" : " ago");
    certificate_advise(f);
}

const struct finding_kind server_findings[] = {
    { "SERVER_UNREACHABLE", SEVERITY_WARNING, SCOPE_SERVER, server_unreachable,
      "If glusterd is running, check the network and TCP port 24008. If its address has changed, "
      "see 'gluster pool rename'." },
    { "SERVER_REJECTED", SEVERITY_WARNING, SCOPE_SERVER, server_rejected,
      "The probed server takes the configuration of the one that probes it." },
    { "SERVER_DIVERGED", SEVERITY_WARNING, SCOPE_SERVER, server_diverged, NULL },
    { "SERVER_TOO_OLD", SEVERITY_WARNING, SCOPE_SERVER, server_too_old, PEER_UPGRADE_ADVICE "." },
    { "POOL_NO_QUORUM", SEVERITY_WARNING, SCOPE_POOL, pool_no_quorum,
      "If servers are gone for good, see 'gluster pool survive'." },
    { "STATE_DISK_FULL", SEVERITY_WARNING, SCOPE_SERVER, state_full,
      "Free space there. Until then, that server may fail to store changes and events." },
    { "SERVER_BEHIND", SEVERITY_WARNING, SCOPE_SERVER, server_behind,
      "Check its disk, and TCP port 24008 in both directions. It then catches up by itself." },
    { "EXPORTS_REJECTED", SEVERITY_WARNING, SCOPE_DAEMON, exports_rejected,
      "Correct the file. The earlier rules stay until a restart. Then an item that cannot match is "
      "skipped, and any other mistake keeps all clients out." },
    { "NFS_UNREGISTERED", SEVERITY_WARNING, SCOPE_DAEMON, nfs_unregistered,
      "If all clients name the ports and use no locks, turn nfs.register-with-portmap off." },
    { "NFS_CUT_OFF", SEVERITY_WARNING, SCOPE_DAEMON, nfs_cut_off,
      "Its clients wait, or write fewer copies. Check the firewalls, and nfs.log on that server." },
    { "DAEMON_DOWN", SEVERITY_WARNING, SCOPE_DAEMON, daemon_down, "Remove the cause first." },
    { "CLOCK_SKEW", SEVERITY_WARNING, SCOPE_SERVER, clock_skew,
      "File times and the choice of the latest copy in a split-brain depend on the clocks." },
    { "CERTIFICATE_EXPIRED", SEVERITY_CRITICAL, SCOPE_CERTIFICATE, certificate_expired, NULL },
    { "CERTIFICATE_EXPIRING", SEVERITY_WARNING, SCOPE_CERTIFICATE, certificate_expiring, NULL },
    { "SERVER_OUTDATED", SEVERITY_NOTICE, SCOPE_SERVER, server_outdated, NULL },
    { "PROGRAM_OUTDATED", SEVERITY_NOTICE, SCOPE_SERVER, program_outdated, NULL },
    { "RESTART_UNFINISHED", SEVERITY_NOTICE, SCOPE_POOL, restart_unfinished,
      "The command resumes it. 'gluster pool restart cancel' forgets it." },
    { 0 },
};
