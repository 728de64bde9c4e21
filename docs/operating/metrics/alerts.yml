# Alerts for Prometheus: name this file under `rule_files` in prometheus.yml.
groups:
  - name: actor-mesh
    rules:
      - alert: ActorMeshWithoutHead
        expr: sum by (job) (actor_mesh_heads) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The mesh {{ $labels.job }} has no head.
          description: No actor can be created or recovered. "mesh status" on a peer says which peers have to return.

      - alert: ActorMeshActorsWait
        expr: max by (job) (actor_mesh_registry_actors{actor_mesh_actor_status="waiting"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} actors of {{ $labels.job }} have no owner."
          description: Their calls wait. "mesh status" says for what.

      - alert: ActorMeshAtRisk
        expr: max by (job) (actor_mesh_risks{actor_mesh_risk_intended="false"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: One more lost peer would stop or lose something in {{ $labels.job }}.
          description: '"mesh status" on any peer says what, why, and what to do.'

      - alert: ActorMeshWrongClock
        expr: max by (job) (actor_mesh_clocks_wrong) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A peer of {{ $labels.job }} has a wrong clock.
          description: It hands its actors over. "mesh status" names it.

      - alert: ActorMeshPeerNotReady
        expr: actor_mesh_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not take part in its mesh."
          description: /readyz of the peer says why.

      - alert: ActorMeshReleaseFails
        expr: max by (job, actor_mesh_actor_type) (actor_mesh_release_failing) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The class {{ $labels.actor_mesh_actor_type }} fails for many stored states of {{ $labels.job }}.
          description: Stop the rollout, and deploy a repaired release. "mesh status" says what fails, and why.

      - alert: ActorMeshUnfitStates
        expr: max by (job, actor_mesh_actor_type) (actor_mesh_migration_failed) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} states of {{ $labels.actor_mesh_actor_type }} cannot be converted."
          description: Only their own actors wait. "mesh actors migrate {{ $labels.actor_mesh_actor_type }}" lists them.

      - alert: ActorMeshMigrationStands
        expr: actor_mesh_migration_progress < 1 and changes(actor_mesh_migration_progress[30m]) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The migration of {{ $labels.actor_mesh_actor_type }} makes no progress.
          description: A rollout may have stopped half-way. "mesh status" says what is missing.

      - alert: ActorMeshIndexFails
        expr: max by (job, actor_mesh_index) (actor_mesh_index_failed) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.actor_mesh_index }} cannot make the rows of {{ $value }} actors."
          description: Their rows are old or missing. "mesh status" has the first reason.

      - alert: ActorMeshIndexNotReady
        expr: max by (job, actor_mesh_index) (actor_mesh_index_ready) == 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.actor_mesh_index }} is ready on no peer."
          description: Its queries fail. "mesh status" says why.

      - alert: ActorMeshMethodStuck
        expr: actor_mesh_longest_run_seconds > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.actor_mesh_actor_type }} has been running a method for {{ $value | humanizeDuration }}."
          description: Further calls of that actor wait. "mesh dash" names it.

      - alert: ActorMeshCallsWait
        expr: actor_mesh_mailbox_longest_wait_seconds > 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Calls of {{ $labels.actor_mesh_actor_type }} wait for {{ $value | humanizeDuration }}.
          description: An actor gets more calls than it can run. "mesh dash" names it.

      - alert: ActorMeshMethodFails
        expr: |
          sum by (job, rpc_method) (rate(rpc_server_call_duration_seconds_count{rpc_system_name="actor_mesh",error_type!=""}[10m]))
            / sum by (job, rpc_method) (rate(rpc_server_call_duration_seconds_count{rpc_system_name="actor_mesh"}[10m]))
            > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the runs of {{ $labels.rpc_method }} fail."
          description: The label error_type of rpc_server_call_duration_seconds_count has the codes of the errors.

      - alert: ActorMeshCopiesMissing
        expr: actor_mesh_replicas_missing > 0 and on (job, instance) actor_mesh_members > 2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Data of {{ $labels.instance }} has fewer replicas than it asks for.
          description: Start the missing peers again, or add one.

      - alert: ActorMeshHeadChangesOften
        expr: max by (job) (increase(actor_mesh_head_changes_total[10m])) > 2
        labels: { severity: warning }
        annotations:
          summary: The head of {{ $labels.job }} changes again and again.
          description: Machines are too busy, or links fail. nodejs_eventloop_lag_p99_seconds shows busy peers.

      - alert: ActorMeshPeerBusy
        expr: nodejs_eventloop_lag_p99_seconds > 0.5 and on (job, instance) actor_mesh_ready
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is too busy to answer in time."
          description: The others may consider it lost. Look for methods that compute for long, or add CPUs.

      - alert: ActorMeshDiskFillsUp
        expr: predict_linear(actor_mesh_disk_free_bytes[6h], 86400) < actor_mesh_disk_reserve_bytes
        for: 30m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day.
          description: The mesh then refuses new data. Delete actors, free space or enlarge the disk.

      - alert: ActorMeshDiskFull
        expr: actor_mesh_disk_full > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses new data, because a disk is full."
          description: mesh status names the disk. Delete actors, free space or enlarge it.

      - alert: ActorMeshPaused
        expr: max by (job) (actor_mesh_paused) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The mesh is paused since its restore, so its stored work waits.
          description: Run mesh resume, unless this is a copy that must not reach the outside.

      - alert: ActorMeshArchiveBehind
        expr: min by (job) (actor_mesh_archive_age_seconds) > 60
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The newest restore point in the archive is {{ $value | humanizeDuration }} old.
          description: mesh status says why. Calls go on, but the loss of all disks would take all changes since then.

      - alert: ActorMeshArchiveFailing
        expr: max by (job) (actor_mesh_archive_failing) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The mesh cannot write its archive.
          description: mesh archive names the problem, and what to do.

      - alert: ActorMeshArchiveGap
        expr: max by (job) (actor_mesh_archive_gaps) > max by (job) (actor_mesh_archive_gaps offset 1h)
        labels: { severity: warning }
        annotations:
          summary: The archive has a new gap, which has no restore points.
          description: mesh archive says when, and why. With a larger --retained, the hosts bridge longer outages of the store.
