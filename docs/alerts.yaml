# Alert rules for Prometheus: see guides/monitoring.md.
groups:
  - name: quorate
    rules:
      - alert: QuorateDown
        expr: max by (cluster) (up{job="quorate"}) == 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "No service of Quorate answers, so nothing is repaired." }
      - alert: QuorateNotWorking
        expr: min by (cluster) (quorate_standby) == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "All services wait for the state, so nothing is repaired." }
      - alert: QuorateStateUnreachable
        expr: quorate_state_unreachable == 1
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "The bucket with the state cannot be used." }
      - alert: QuorateWithheld
        expr: >-
          quorate_withheld{cause!="notice"} == 1
          unless on (job, instance) quorate_standby == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "A plan is not carried out. Its cause is {{ $labels.cause }}." }
      - alert: QuorateManifestRefused
        expr: >-
          quorate_manifest_reloads_total{outcome="refused"} > 0
          unless quorate_manifest_reloads_total == quorate_manifest_reloads_total offset 15m
        labels: { severity: warning }
        annotations: { summary: "A changed manifest was refused, and the service goes on with the old one." }
      - alert: QuorateNotConverged
        expr: >-
          quorate_converged == 0
          unless on (job, instance) quorate_standby == 1
        for: 2h
        labels: { severity: warning }
        annotations: { summary: "The cluster has not matched the manifest for two hours." }
      - alert: QuorateStepsFail
        expr: increase(quorate_steps_total{outcome!="ok"}[30m]) > 0
        for: 45m
        labels: { severity: warning }
        annotations: { summary: "Steps fail again and again." }
      - alert: QuorateHeld
        expr: >-
          quorate_held_resources > 0
          unless on (job, instance) quorate_standby == 1
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} resources are blocked. `quorate plan` says why." }
      - alert: QuorateClusterSilent
        expr: >-
          sum by (cluster) (increase(quorate_calls_total{lane="cluster",outcome!="ok"}[5m])) > 0
          unless sum by (cluster) (increase(quorate_calls_total{lane="cluster",outcome="ok"}[5m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "No request to the Kubernetes API or to etcd succeeds." }
      - alert: QuorateEtcdNoQuorum
        expr: >-
          quorate_etcd_slack < 0 and quorate_etcd_voters > 0
          unless on (job, instance) quorate_standby == 1
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "etcd has no quorum." }
      - alert: QuorateEtcdMemberDown
        expr: >-
          quorate_etcd_healthy_voters < quorate_etcd_voters
          unless on (job, instance) quorate_standby == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "A voter of etcd is not healthy." }
      - alert: QuorateProviderDegraded
        expr: quorate_provider_degraded == 1
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Provider {{ $labels.provider }} is degraded or unreachable. `quorate status` shows the cause." }
      - alert: QuorateProviderNotAvoided
        expr: quorate_provider_degraded == 1 and quorate_provider_avoided == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "Provider {{ $labels.provider }} is degraded or unreachable, and failover does not avoid it." }
      - alert: QuoratePacketLoss
        expr: quorate_mesh_loss_ratio > 0.05 unless on (job, instance) quorate_provider_degraded == 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Packets between {{ $labels.from }} and {{ $labels.to }} are lost." }
      - alert: QuorateRedundancyLost
        expr: >-
          quorate_workloads_with_lost_redundancy > 0
          unless on (job, instance) quorate_standby == 1
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} Deployments run at fewer providers than they could. `quorate status` lists them." }
      - alert: QuorateNodesNotReady
        expr: >-
          quorate_nodes - quorate_ready_nodes > 0
          unless on (job, instance) quorate_standby == 1
        for: 20m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} nodes are not ready." }
      - alert: QuoratePodsPending
        expr: >-
          quorate_pending_pods > 0
          unless on (job, instance) quorate_standby == 1
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} pods fit on no node." }
      - alert: QuorateDataAtRisk
        expr: >-
          quorate_data_slack{before="lost"} < 1
          unless on (job, instance) quorate_standby == 1
        for: 10m
        labels: { severity: critical }
        annotations: { summary: "The loss of one more machine can lose a replicated volume." }
      - alert: QuorateClaimUnprotected
        expr: >-
          quorate_claim_unprotected > 0
          unless on (job, instance) quorate_standby == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "The claim {{ $labels.claim }} has neither a replica nor a recent backup." }
      - alert: QuorateVolumeBackupFails
        expr: >-
          quorate_volume_backup_failures > 0
          unless on (job, instance) quorate_standby == 1
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "Volume backups fail. `quorate status` shows why." }
      - alert: QuorateStorageBroken
        expr: >-
          quorate_storage_unread + quorate_storage_unusable > 0
          unless on (job, instance) quorate_standby == 1
        for: 20m
        labels: { severity: warning }
        annotations: { summary: "The storage cannot be read, or cannot make a volume." }
      - alert: QuorateSnapshotOld
        expr: >-
          time() - quorate_etcd_snapshot_timestamp_seconds > 13 * 3600 and quorate_etcd_voters > 0
          unless on (job, instance) quorate_standby == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "There is no snapshot of etcd from the last 13 hours." }
      - alert: QuorateBackupOld
        expr: >-
          time() - (quorate_etcd_backup_timestamp_seconds > 0) > 13 * 3600
          unless on (job, instance) quorate_standby == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "The bucket has no snapshot of etcd from the last 13 hours." }
      - alert: QuorateCertificateExpires
        expr: >-
          (quorate_certificate_expiration_timestamp_seconds > 0) - time() < 30 * 86400
          unless on (job, instance) quorate_standby == 1
        for: 1h
        labels: { severity: warning }
        annotations: { summary: "A certificate of a control plane ends within 30 days." }
  - name: quorate-dns
    rules:
      - alert: QuorateDnsDown
        expr: up{job="quorate-dns"} == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The name server {{ $labels.instance }} does not answer." }
      - alert: QuorateDnsAddressSick
        expr: quorate_dns_address_sick == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.target }} is left out of answers." }
      - alert: QuorateDnsAllSick
        expr: quorate_dns_all_sick_record_sets > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "A name has no healthy address." }
