# Each alert has a `command` annotation with the belt command to run first.
groups:
  - name: monitoring
    rules:
      - alert: Watchdog
        expr: vector(1)
        labels: { severity: none }
        annotations:
          summary: This alert always fires, to show that alerts arrive
          command: belt stack ps monitoring

      - alert: ExporterDown
        expr: up{job="belt"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Prometheus cannot scrape belt's exporter
          command: belt service logs monitoring_exporter

      - alert: ExporterCertificateExpiring
        expr: belt_client_certificate_expiry_timestamp_seconds{job="belt"} - time() < 21 * 86400
        labels: { severity: warning }
        annotations:
          summary: The exporter's certificate expires in {{ $value | humanizeDuration }}
          command: belt monitor --renew

      - alert: NodeMetricsMissing
        expr: up{job="belt-nodes"} == 0 unless on (node) belt_node_up{job="belt"} == 0 unless on () up{job="belt"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} reports no metrics"
          command: belt metrics --relay {{ $labels.node }}

  - name: managers
    rules:
      - alert: ManagerDown
        expr: belt_manager_up{job="belt"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: Manager {{ $labels.node }} is unreachable
          command: belt swarm status

      - alert: QuorumLost
        expr: belt_has_leader{job="belt"} == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: belt's managers have no leader
          command: belt swarm status

      - alert: QuorumAtRisk
        expr: belt_quorum_margin{job="belt"} == 0 and belt_managers > 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: One more manager failure loses belt's quorum
          command: belt swarm status

      - alert: LeaderFlapping
        expr: max(increase(belt_raft_leader_changes_total[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: belt's leader changed more than 3 times in 15 minutes
          command: belt network --check

      - alert: DockerQuorumLost
        expr: belt_collector_success{job="belt",collector="docker"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No manager can read Docker's Swarm state
          command: belt swarm status

      - alert: DockerQuorumAtRisk
        expr: belt_docker_quorum_margin{job="belt"} == 0 and belt_docker_managers > 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: One more manager failure loses Docker's quorum
          command: belt swarm status

      - alert: DockerLeaderFlapping
        expr: sum(changes(belt_docker_leader{job="belt"}[15m])) / 2 > 3
        labels: { severity: warning }
        annotations:
          summary: Docker's leader changed more than 3 times in 15 minutes
          command: belt network --check

  - name: nodes
    rules:
      - alert: NodeDown
        expr: belt_node_up{job="belt",role="worker"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} is down
          command: belt doctor {{ $labels.node }}

      - alert: EngineDown
        expr: belt_docker_node_up{job="belt"} == 0 unless on (node) belt_node_up{job="belt"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Docker Engine on {{ $labels.node }} is down
          command: belt logs --unit engine {{ $labels.node }}

      - alert: NodeHighCpu
        expr: 1 - avg by (node) (rate(node_cpu_seconds_total{mode="idle"}[5m])) > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: CPU usage on {{ $labels.node }} is {{ $value | humanizePercentage }}
          command: belt top tasks {{ $labels.node }}

      - alert: NodeLowMemory
        expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has {{ $value | humanizePercentage }} of its memory left"
          command: belt top tasks --sort memory- {{ $labels.node }}

      - alert: NodeLowDisk
        expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has {{ $value | humanizePercentage }} of {{ $labels.mountpoint }} left"
          command: belt volume ls --all {{ $labels.node }}

      - alert: NodeDiskFillingUp
        expr: predict_linear(node_filesystem_avail_bytes[1h], 6 * 3600) < 0 and node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.4
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.node }} will be full within 6 hours"
          command: belt volume ls --all {{ $labels.node }}

      - alert: NodeLowInodes
        expr: node_filesystem_files_free / node_filesystem_files < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.node }} has {{ $value | humanizePercentage }} of its inodes left"
          command: belt image prune --dry-run

      - alert: NodeDiskReadOnly
        expr: node_filesystem_readonly == 1 and on (node, mountpoint) belt_used_filesystem_info
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.node }} is read-only"
          command: belt ssh {{ $labels.node }}

      - alert: NodeCertificateExpiring
        expr: belt_certificate_expires_seconds < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.node }} expires in {{ $value | humanizeDuration }}
          command: belt certs renew {{ $labels.node }}

      - alert: MeshPeerUnreachable
        expr: belt_mesh_peers_unreachable > on () group_left () (count(belt_node_up{job="belt"} == 0) or vector(0))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} cannot reach {{ $value }} mesh peers"
          command: belt network --check

  - name: services
    rules:
      - alert: ServiceReplicasMissing
        expr: belt_service_replicas_running{job="belt"} < belt_service_replicas_desired
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Service {{ $labels.service }} runs fewer tasks than it should
          command: belt docker service ps --no-trunc {{ $labels.service }}

      - alert: TasksUnscheduled
        expr: belt_service_tasks_unscheduled{job="belt"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Service {{ $labels.service }} has {{ $value }} tasks in the state new or pending
          command: belt docker service ps --no-trunc {{ $labels.service }}

      - alert: ServiceUpdatePaused
        expr: belt_service_update_info{job="belt",state=~"paused|rollback_paused"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The update of service {{ $labels.service }} is paused
          command: belt docker service ps --no-trunc {{ $labels.service }}

      - alert: ServiceRolledBack
        expr: belt_service_update_info{job="belt",state="rollback_completed"} unless belt_service_update_info offset 1h
        labels: { severity: warning }
        annotations:
          summary: An update of service {{ $labels.service }} was rolled back
          command: belt service logs {{ $labels.service }}

      - alert: TaskRestarting
        expr: sum by (stack, service, slot) (changes(container_start_time_seconds[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: A task of service {{ $labels.service }} restarted more than 3 times in 15 minutes
          command: belt service logs {{ $labels.service }}

      - alert: TaskCpuThrottled
        expr: rate(container_cpu_cfs_throttled_periods_total[5m]) / rate(container_cpu_cfs_periods_total[5m]) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Service {{ $labels.service }} is held back by its CPU limit on {{ $labels.node }}
          command: belt top tasks {{ $labels.node }}

      - alert: TaskNearMemoryLimit
        expr: container_memory_working_set_bytes / (container_spec_memory_limit_bytes > 0) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Service {{ $labels.service }} uses {{ $value | humanizePercentage }} of its memory limit on {{ $labels.node }}
          command: belt top tasks {{ $labels.node }}

      - alert: NetworkAlmostFull
        expr: belt_network_addresses_used{job="belt"} / (belt_network_addresses > 0) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Overlay network {{ $labels.network }} uses {{ $value | humanizePercentage }} of its addresses
          command: belt docker network inspect {{ $labels.network }}

  - name: operations
    rules:
      - alert: BackupOld
        expr: time() - belt_backup_last_success_timestamp_seconds{job="belt"} > (2 * belt_backup_interval_seconds or belt_managers * 0 + 7 * 86400)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The cluster has no backup from the last two scheduled runs, or from the last 7 days
          command: belt backup create

      - alert: BackupFailing
        expr: belt_backup_failing{job="belt"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The last scheduled backup failed
          command: belt swarm status

      - alert: GroupPaused
        expr: belt_group_paused{job="belt"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.group }} is paused, so failed machines are not replaced
          command: belt group show {{ $labels.group }}

      - alert: ControllerFailing
        expr: belt_controller_failing{job="belt"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The controller's checks, schedules or notifications are failing
          command: belt swarm status

      - alert: ScheduledJobFailing
        expr: belt_problem{job="belt", id=~"job/.+"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The last run of {{ $labels.id }} failed
          command: belt swarm status

      - alert: ControllerStopped
        expr: time() - max_over_time(belt_controller_last_check_timestamp_seconds{job="belt"}[1d]) > 3600
        labels: { severity: warning }
        annotations:
          summary: The controller has not begun a check for an hour
          command: belt controller status
