# SPDX-License-Identifier: LGPL-2.1-or-later
# For `promtool test rules`: each alert is silent at first, and then fires exactly once.
rule_files: [../../packaging/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="glusterd", instance="s1"}', values: 1x10 0x10}
    alert_rule_test:
      - {alertname: MortarGlusterdDown, eval_time: 9m}
      - alertname: MortarGlusterdDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: glusterd, instance: s1, severity: warning}
            exp_annotations:
              summary: "glusterd on s1 does not respond"
              action: "Check the server, then run `systemctl status glusterd` on it."

  - interval: 1m
    input_series:
      - {series: 'mortar_pool_quorum{instance="s1"}', values: 0x20}
      - {series: 'mortar_pool_quorum{instance="s2"}', values: 1x10 0x10}
    alert_rule_test:
      - {alertname: MortarNoQuorum, eval_time: 9m}
      - alertname: MortarNoQuorum
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No server can change the pool's configuration"
              action: "Bring a majority of the servers back. `gluster health` shows which are missing."

  - interval: 1m
    input_series:
      - {series: 'mortar_peer_connected{instance="s1", peer="s3"}', values: 1x10 0x10}
      - {series: 'mortar_peer_connected{instance="s2", peer="s3"}', values: 1x10 0x10}
    alert_rule_test:
      - {alertname: MortarPeerDisconnected, eval_time: 9m}
      - alertname: MortarPeerDisconnected
        eval_time: 15m
        exp_alerts:
          - exp_labels: {peer: s3, severity: warning}
            exp_annotations:
              summary: "Server s3 cannot be reached by some of its peers"
              action: "Check the server and TCP port 24008 between the servers."

  - interval: 1m
    input_series:
      - {series: 'mortar_volume_redundancy{instance="s1", volume="v"}', values: -1x20}
      - {series: 'mortar_volume_redundancy{instance="s2", volume="v"}', values: 0x10 -1x10}
    alert_rule_test:
      - {alertname: MortarVolumeUnavailable, eval_time: 9m}
      - alertname: MortarVolumeUnavailable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {volume: v, severity: critical}
            exp_annotations:
              summary: "Part of volume v is unavailable"
              action: "Run `gluster health v`."

  - interval: 1m
    input_series:
      - {series: 'mortar_brick_online{volume="v", brick="b"}', values: 1x10 0x10}
    alert_rule_test:
      - {alertname: MortarBrickDown, eval_time: 9m}
      - alertname: MortarBrickDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {volume: v, brick: b, severity: warning}
            exp_annotations:
              summary: "Brick b of volume v is down"
              action: "Run `gluster health v`."

  - interval: 1m
    input_series:
      - {series: 'mortar_heal_split_brain_entries{volume="v", brick="a"}', values: 0x10 1x10}
      - {series: 'mortar_heal_split_brain_entries{volume="v", brick="b"}', values: 0x10 1x10}
    alert_rule_test:
      - {alertname: MortarSplitBrain, eval_time: 9m}
      - alertname: MortarSplitBrain
        eval_time: 15m
        exp_alerts:
          - exp_labels: {volume: v, severity: critical}
            exp_annotations:
              summary: "Volume v has files in split-brain"
              action: "Run `gluster volume heal v info split-brain`."

  - interval: 1m
    input_series:
      - {series: 'mortar_health_finding{code="HEAL_PENDING", volume="stuck"}', values: 1x60}
      - {series: 'mortar_health_finding{code="HEAL_PENDING", volume="copying"}', values: 1x60}
      - {series: 'mortar_heal_entries_total{volume="stuck"}', values: 5x60}
      - {series: 'mortar_heal_bytes_total{volume="stuck"}', values: 5x60}
      - {series: 'mortar_heal_entries_total{volume="copying"}', values: 5x60}
      - {series: 'mortar_heal_bytes_total{volume="copying"}', values: 0+9x60}
    alert_rule_test:
      - {alertname: MortarHealStalled, eval_time: 9m}
      - alertname: MortarHealStalled
        eval_time: 45m
        exp_alerts:
          - exp_labels: {code: HEAL_PENDING, volume: stuck, severity: warning}
            exp_annotations:
              summary: "Volume stuck needs heal and has made no progress for 30 minutes"
              action: "Run `gluster volume heal stuck progress`."

  - interval: 1m
    input_series:
      - {series: 'mortar_brick_free_bytes{brick="b"}', values: 11x10 5x10}
      - {series: 'mortar_brick_size_bytes{brick="b"}', values: 100x20}
    alert_rule_test:
      - {alertname: MortarBrickSpaceLow, eval_time: 9m}
      - alertname: MortarBrickSpaceLow
        eval_time: 19m
        exp_alerts:
          - exp_labels: {brick: b, severity: warning}
            exp_annotations:
              summary: "Brick b has 5% of its space free"
              action: "Delete data, or add bricks and rebalance."

  - interval: 1m
    input_series:
      - {series: 'mortar_brick_free_bytes{volume="v", brick="b"}', values: 300-2x60}
      - {series: 'mortar_brick_size_bytes{volume="v", brick="b"}', values: 1000x60}
      - {series: 'mortar_brick_free_bytes{volume="v", brick="steady"}', values: 150x60}
      - {series: 'mortar_brick_size_bytes{volume="v", brick="steady"}', values: 1000x60}
    alert_rule_test:
      - {alertname: MortarBrickFillingUp, eval_time: 9m}
      - alertname: MortarBrickFillingUp
        eval_time: 45m
        exp_alerts:
          - exp_labels: {volume: v, brick: b, severity: critical}
            exp_annotations:
              summary: "Brick b will be full within four hours"
              action: "Find the writer with `gluster volume top v write`."

  - interval: 1m
    input_series:
      - {series: 'mortar_brick_fs_inodes_free{brick="b"}', values: 11x10 5x10}
      - {series: 'mortar_brick_fs_inodes{brick="b"}', values: 100x20}
    alert_rule_test:
      - {alertname: MortarBrickInodesLow, eval_time: 9m}
      - alertname: MortarBrickInodesLow
        eval_time: 19m
        exp_alerts:
          - exp_labels: {brick: b, severity: warning}
            exp_annotations:
              summary: "Brick b has 5% of its inodes free"
              action: "Delete files, or add bricks and rebalance."

  - interval: 1m
    input_series:
      - {series: 'mortar_health_finding{code="CLOCK_SKEW", severity="warning", subject="s2"}', values: 1x20}
      - {series: 'mortar_health_finding{code="BRICK_DOWN", severity="warning", subject="b"}', values: 1x20}
      - {series: 'mortar_health_finding{code="QUARANTINE_USED", severity="notice", subject="b"}', values: 1x20}
      - {series: 'mortar_health_finding{code="LINK_SLOW", severity="warning", subject="s3"}', values: 1x20}
    alert_rule_test:
      - {alertname: MortarPartSlow, eval_time: 1m}
      - alertname: MortarPartSlow
        eval_time: 3m
        exp_alerts:
          - exp_labels: {code: LINK_SLOW, subject: s3, severity: warning}
            exp_annotations:
              summary: "gluster health reports LINK_SLOW for s3"
              action: "Run `gluster health`, which shows its figures beside its peers'."
      - {alertname: MortarHealthFinding, eval_time: 9m}
      - alertname: MortarHealthFinding
        eval_time: 15m
        exp_alerts:
          - exp_labels: {code: CLOCK_SKEW, subject: s2, severity: warning}
            exp_annotations:
              summary: "gluster health reports CLOCK_SKEW for s2"
              action: "Run `gluster health`, which shows the fix."

  - interval: 1m
    input_series:
      - {series: 'mortar_webhooks_failing{instance="s1"}', values: 1x20}
    alert_rule_test:
      - {alertname: MortarWebhookFailing, eval_time: 9m}
      - alertname: MortarWebhookFailing
        eval_time: 19m
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations:
              summary: "s1 cannot deliver events to a webhook"
              action: "Run `gluster webhook list` on that server."
