# SPDX-License-Identifier: LGPL-2.1-or-later
# Prometheus alert rules for Mortar. They expect the job "glusterd" to scrape every server.
#
# Each server reports the health of the whole pool, so those rules drop the label `instance` and
# raise one alert. With several pools, give each pool's targets a label of its own.
groups:
  - name: mortar
    rules:
      - alert: MortarGlusterdDown
        expr: up{job="glusterd"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "glusterd on {{ $labels.instance }} does not respond"
          action: "Check the server, then run `systemctl status glusterd` on it."

      - alert: MortarNoQuorum
        expr: max without (instance) (mortar_pool_quorum) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No server can change the pool's configuration"
          action: "Bring a majority of the servers back. `gluster health` shows which are missing."

      - alert: MortarPeerDisconnected
        expr: min without (instance) (mortar_peer_connected) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.peer }} cannot be reached by some of its peers"
          action: "Check the server and TCP port 24008 between the servers."

      # The best view counts: a server that is cut off sees every volume as unavailable.
      - alert: MortarVolumeUnavailable
        expr: max without (instance) (mortar_volume_redundancy) < 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Part of volume {{ $labels.volume }} is unavailable"
          action: "Run `gluster health {{ $labels.volume }}`."

      - alert: MortarBrickDown
        expr: mortar_brick_online == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} of volume {{ $labels.volume }} is down"
          action: "Run `gluster health {{ $labels.volume }}`."

      - alert: MortarSplitBrain
        expr: sum without (instance, brick) (mortar_heal_split_brain_entries) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Volume {{ $labels.volume }} has files in split-brain"
          action: "Run `gluster volume heal {{ $labels.volume }} info split-brain`."

      - alert: MortarHealStalled
        expr: |
          max without (instance) (mortar_health_finding{code="HEAL_PENDING"})
          unless on (job, volume)
          sum by (job, volume) (increase(mortar_heal_entries_total[15m])
                               + increase(mortar_heal_bytes_total[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Volume {{ $labels.volume }} needs heal and has made no progress for 30 minutes"
          action: "Run `gluster volume heal {{ $labels.volume }} progress`."

      - alert: MortarBrickSpaceLow
        expr: mortar_brick_free_bytes / mortar_brick_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} has {{ $value | humanizePercentage }} of its space free"
          action: "Delete data, or add bricks and rebalance."

      - alert: MortarBrickFillingUp
        expr: |
          predict_linear(mortar_brick_free_bytes[1h], 4 * 3600) < 0
          and mortar_brick_free_bytes / mortar_brick_size_bytes < 0.4
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "Brick {{ $labels.brick }} will be full within four hours"
          action: "Find the writer with `gluster volume top {{ $labels.volume }} write`."

      - alert: MortarBrickInodesLow
        expr: mortar_brick_fs_inodes_free / mortar_brick_fs_inodes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Brick {{ $labels.brick }} has {{ $value | humanizePercentage }} of its inodes free"
          action: "Delete files, or add bricks and rebalance."

      - alert: MortarPartSlow
        expr: |
          max without (instance) (mortar_health_finding{
            code=~"DISK_SLOW|LINK_SLOW|LINK_MTU|BRICK_SIDELINED"})
        for: 2m
        annotations:
          summary: "gluster health reports {{ $labels.code }} for {{ $labels.subject }}"
          action: "Run `gluster health`, which shows its figures beside its peers'."

      # Every finding that has no rule above. It keeps its own severity.
      - alert: MortarHealthFinding
        expr: |
          max without (instance) (mortar_health_finding{
            severity!="notice",
            code!~"SERVER_UNREACHABLE|POOL_NO_QUORUM|SET_UNAVAILABLE|BRICK_(DOWN|UNRESPONSIVE)",
            code!~"DISK_SLOW|LINK_SLOW|LINK_MTU|BRICK_SIDELINED",
            code!~"SPLIT_BRAIN|HEAL_PENDING|SPACE_LOW|INODES_LOW"})
        for: 10m
        annotations:
          summary: "gluster health reports {{ $labels.code }} for {{ $labels.subject }}"
          action: "Run `gluster health`, which shows the fix."

      - alert: MortarWebhookFailing
        expr: mortar_webhooks_failing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot deliver events to a webhook"
          action: "Run `gluster webhook list` on that server."
