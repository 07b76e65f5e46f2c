# Alerts for a Predastore cluster. What repairs itself within an hour raises none. See docs/guide/monitoring.md.
groups:
  - name: predastore
    rules:
      # Covers every finding that needs a person, apart from those that have their own rule below.
      - alert: PredastoreFinding
        expr: >-
          max by (code, severity, node) (predastore_cluster_findings{severity=~"critical|warning",
          code!~"node-down|port-blocked|objects-lost|overloaded|vault-unavailable|deletions-held",
          code!~"disk-failed|disk-refuses-writes|disk-nearly-full|metadata-nearly-full|view-damaged",
          code!~"repair-failing|backup-failing|class-(full|overflowing|lacks-disks)",
          code!~"replication-(failed|paused|behind|excluded)"})
        for: 10m
        annotations:
          summary: 'The cluster has the finding {{ $labels.code }}{{ with $labels.node }} on node {{ . }}{{ end }}.'
          action: 'predastore status gives the cause and the remedy.'
      - alert: PredastoreNodeDown
        expr: up{job="predastore"} == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} is down. Reads and writes continue, but another failure may stop them.'
          action: 'Look at its log (journalctl -u predastore) and start it. Restart no other node meanwhile.'
      - alert: PredastoreRedundancyReduced
        expr: min(predastore_cluster_caught_up) == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'A node, a shard or a metadata replica has been missing or unchecked for an hour.'
          action: 'predastore status gives the reasons. Stop no node until predastore status --caught-up succeeds.'
      - alert: PredastoreNoFailureTolerated
        expr: predastore_cluster_failures_tolerated == 0 and predastore_cluster_failures_tolerated_max > 0
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: 'Node {{ $labels.instance }} reports that one more node failure may make objects unreadable or stop the metadata.'
          action: 'predastore status gives the reasons. Start the missing nodes and let repair finish.'
      - alert: PredastoreClassNeedsDisks
        expr: max by (class, state) (predastore_class_state{state!~"ok|nodes-down"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Storage class {{ $labels.class }} has the state {{ $labels.state }}.'
          action: 'predastore status names the kind of disk to add.'
      - alert: PredastorePortBlocked
        expr: max(predastore_cluster_unreachable_nodes) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A running node counts as failed, because a shard or NATS port is blocked.'
          action: 'predastore status names the nodes, the direction and the port. Allow it in the firewall.'
      - alert: PredastoreObjectsLost
        expr: max(predastore_cluster_lost_objects) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} objects are lost: repair cannot rebuild them.'
          action: 'predastore lost list names them. Write them again, or give them up with predastore lost discard.'
      - alert: PredastoreMetadataFenced
        expr: max by (instance) (predastore_metadata_fenced) == 1
        labels: { severity: critical }
        annotations:
          summary: 'Node {{ $labels.instance }} is fenced and rejects requests: its metadata stream lost acknowledged records.'
          action: 'Follow docs/guide/recovery.md, "Recover a node or a cluster". Do not remove anything first.'
      - alert: PredastoreMetadataViewRotten
        expr: max by (instance) (predastore_metadata_view_rotten) == 1
        labels: { severity: warning }
        annotations:
          summary: 'The metadata view of node {{ $labels.instance }} is corrupt or differs from the majority.'
          action: 'Check that disk. If the alert stays, follow docs/guide/recovery.md, "Damaged views".'
      - alert: PredastoreMetadataViewsDiffer
        # The series appears with its first increment, which increase() does not see.
        expr: >-
          increase(predastore_metadata_view_comparisons_total{outcome=~"contested|diverged"}[1h]) > 0
          or (predastore_metadata_view_comparisons_total{outcome=~"contested|diverged"} > 0
          unless predastore_metadata_view_comparisons_total offset 1h)
        labels: { severity: warning }
        annotations:
          summary: 'The metadata view of node {{ $labels.instance }} differed from those of other nodes ({{ $labels.outcome }}).'
          action: 'A diverged view is replaced automatically: check that disk. Contested views have no majority: start every node so that one can form, and delete no view.'
      - alert: PredastoreMetadataNearlyFull
        expr: max(predastore_metadata_used_fraction) and on () predastore_cluster_findings{code=~"metadata-(nearly-)?full"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Metadata storage is {{ $value | humanizePercentage }} full. At 100 % new objects are refused.'
          action: 'predastore status gives the remedy.'
      - alert: PredastoreDiskNearlyFull
        expr: max by (instance) (predastore_disk_nearly_full) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'A disk of node {{ $labels.instance }} is nearly full. At its full watermark it takes no more shards.'
          action: 'predastore disk list shows the disk. Add a disk (predastore disk add) or a machine (predastore token add), or delete objects or other files.'
      - alert: PredastoreDiskFailed
        expr: max by (instance, disk) (predastore_disk_failed + predastore_disk_read_only) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Disk {{ $labels.disk }} of node {{ $labels.instance }} has failed or refuses writes.'
          action: 'Run predastore status for the cause. Correct it, mount the disk again, or replace it (predastore disk replace).'
      - alert: PredastoreShardsOwed
        expr: max by (instance) (predastore_repair_outstanding_shards) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} has {{ $value }} shards pending repair. Their objects tolerate one failure fewer.'
          action: 'predastore tasks status repair shows the progress. The node log gives the reason for a delay.'
      - alert: PredastoreShardsDamaged
        expr: increase(predastore_scrub_damaged_total[1d]) + increase(predastore_segments_corrupt_reads_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.instance }} returned corrupt shards. They were rebuilt.'
          action: 'Check the health of that disk (smartctl), and replace it if the errors continue.'
      - alert: PredastoreScrubLate
        expr: time() - predastore_scrub_completed_seconds > 60 * 86400 and predastore_scrub_completed_seconds > 0
        labels: { severity: info }
        annotations:
          summary: 'Node {{ $labels.instance }} has not completed a scrub for two months.'
          action: 'Raise [scrub] max_mib_per_second.'
      - alert: PredastoreCollectionHeld
        expr: max by (instance) (predastore_orphans_held) == 1 or max by (instance) (predastore_lifecycle_held) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} has paused garbage collection or lifecycle rules because a safety check failed.'
          action: 'predastore tasks status orphans and predastore tasks status lifecycle give the reason.'
      - alert: PredastoreDeletionsHeld
        expr: max by (instance, cause, step) (predastore_deletions_held) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} holds or delays the automatic step "{{ $labels.step }}", with the cause "{{ $labels.cause }}". Its disks may fill.'
          action: 'predastore status gives the reason, and the command that ends the hold.'
      - alert: PredastoreCopiesFailing
        expr: max by (instance) (predastore_metadata_copy_failing) == 1
        for: 12h
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} cannot back up its metadata.'
          action: 'predastore tasks status backups gives the reason; most often the disk is full.'
      # Only the replicating node reports these gauges. max_over_time keeps the alerts firing during a failover.
      - alert: PredastoreSiteBehind
        expr: max by (site) (max_over_time(predastore_replication_oldest_seconds[5m])) > 6 * 3600
        labels: { severity: warning }
        annotations:
          summary: 'The oldest version that is pending for site {{ $labels.site }} was written {{ $value | humanizeDuration }} ago.'
          action: 'predastore replication list --state pending gives the reasons: often the link is down, a KMS key is disabled, or rate_mib is too low.'
      - alert: PredastoreReplicationFailed
        expr: max by (site) (max_over_time(predastore_replication_failed_versions[5m])) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Site {{ $labels.site }} refused {{ $value }} versions. They are not sent again automatically.'
          action: 'predastore replication list --state failed gives the reasons. Fix the cause, then run predastore replication retry.'
      - alert: PredastoreReplicationExcludes
        # Leaving out delete markers or existing objects is usually intended.
        expr: >-
          max by (site, reason)
          (max_over_time(predastore_replication_excluded_versions{reason=~"no-access|sse-kms|sse-c|replica-change"}[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} versions are not replicated to site {{ $labels.site }} ({{ $labels.reason }}).'
          action: 'predastore replication list --state excluded names them and gives the remedy.'
      - alert: PredastoreReplicationPaused
        expr: max(max_over_time(predastore_replication_leader{state="paused"}[5m])) == 1
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: 'Replication has been paused for six hours.'
          action: 'Run predastore replication resume.'
      - alert: PredastoreReplicationStopped
        # A node of an earlier release does not say whether it replicates.
        expr: >-
          max(predastore_replication_leader) == 0 unless on ()
          (predastore_replication_waiting_keys unless on (instance) predastore_replication_leader)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'No node replicates, so no pending version is sent or counted.'
          action: 'predastore status says whether the metadata is available. The node logs say why replication was interrupted.'
      - alert: PredastoreVaultUnavailable
        expr: min by (instance) (predastore_vault_up) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Node {{ $labels.instance }} cannot use Vault. Requests for objects under Vault-wrapped keys fail with 503.'
          action: 'predastore status gives the cause. Unseal Vault, or restore the connection or the login.'
      - alert: PredastoreKeyErasurePending
        expr: max by (instance) (predastore_kms_erasure_pending) == 1
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: 'Files of node {{ $labels.instance }} may still hold a deleted KMS key.'
          action: 'predastore kms list names the files or what the erasure waits for.'
      # Prometheus gets these metrics only with the token of [s3] metrics_token_file.
      - alert: PredastoreQuotaNearlyUsed
        expr: max by (bucket, unit) (predastore_bucket_quota_used_fraction) > 0.9 or max by (account, unit) (predastore_account_quota_used_fraction) > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.bucket }}{{ $labels.account }} uses {{ $value | humanizePercentage }} of its quota of {{ $labels.unit }}.'
          action: 'Notify the tenant, or raise the quota with predastore bucket quota.'
      - alert: PredastoreCertificateEnds
        expr: min by (instance) (predastore_certificate_expires_seconds) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'
          action: 'Replace the certificate files; nodes reload them. Certificates that nodes generate are renewed automatically.'
      - alert: PredastoreRefusesWork
        expr: max by (instance, kind) (predastore_pressure) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Node {{ $labels.instance }} is overloaded ({{ $labels.kind }}) and rejects requests with SlowDown.'
          action: 'Spread clients over all nodes; give this node more memory or file descriptors.'
      - alert: PredastoreErrors
        expr: >-
          sum(rate(predastore_s3_requests_total{status=~"5..",status!="501",operation!~".*Admin.*"}[5m])
          or rate(predastore_s3_nats_requests_total{status=~"5..",status!="501"}[5m]))
          / sum(rate(predastore_s3_requests_total{operation!~".*Admin.*"}[5m])
          or rate(predastore_s3_nats_requests_total[5m])) > 0.05
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of S3 requests fail.'
          action: 'predastore status says which node or service is missing.'
