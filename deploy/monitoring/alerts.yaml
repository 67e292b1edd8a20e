# Prometheus alerts for the metrics of the route api/v1/metrics, scraped by the job orleans-raft.
# Each remedy is the text that orleans-raft status prints for the same finding. Each runbook is a section of the
# page Troubleshooting, relative to the folder docs of the manual's site.
# Each rule judges each cluster by itself, by the targets' label raft_cluster. A single cluster needs no such label.
# To test a change: promtool test rules alerts.test.yaml
groups:
  - name: orleans-raft
    rules:
      # A series of failures exists only from the first failure on, so increase() does not see that one. The second half
      # of these two rules adds the series that are new on a silo that was already being scraped.
      - record: orleans_raft:failed_writes:increase5m
        expr: |
          increase(orleans_raft_proposal_latency_milliseconds_count{outcome=~"unknown|unavailable|busy"}[5m]) > 0
          or (
            orleans_raft_proposal_latency_milliseconds_count{outcome=~"unknown|unavailable|busy"}
            unless orleans_raft_proposal_latency_milliseconds_count offset 5m
          ) and on (job, raft_cluster, instance) (up offset 5m == 1)
      - record: orleans_raft:failed_reads:increase5m
        expr: |
          increase(orleans_raft_read_latency_milliseconds_count{outcome=~"failed|unavailable|busy"}[5m]) > 0
          or (
            orleans_raft_read_latency_milliseconds_count{outcome=~"failed|unavailable|busy"}
            unless orleans_raft_read_latency_milliseconds_count offset 5m
          ) and on (job, raft_cluster, instance) (up offset 5m == 1)

      - alert: RaftClusterDown
        # A cluster whose pods are all pending or deleted has no targets, and is remembered for an hour.
        expr: |
          max by (job, raft_cluster) (max_over_time(up{job="orleans-raft"}[1h])) unless on (job, raft_cluster) up{job="orleans-raft"} == 1
          or absent_over_time(up{job="orleans-raft"}[1h])
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#a-silo-is-down
          summary: Prometheus reaches no silo, so no other alert of Orleans.Raft can fire.
          remedy: >-
            Start what is down, with an empty volume if its own is lost. If it runs, check the token and the addresses
            on the page of targets in Prometheus.

      # Each of these three needs the one before it to be solved first, so only the first that applies fires.
      # A silo that is cut off misses all others, so it does not count while another silo has the majority.
      - alert: RaftCatalogLost
        expr: max by (job, raft_cluster) (orleans_raft_catalog_lost) > 0 unless on (job, raft_cluster) orleans_raft_in_majority{of="catalog"} == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#a-majority-is-lost
          summary: The catalog has no majority, so the cluster can repair nothing. Most states are probably unavailable.
          remedy: >-
            First check on their machines that the missing silos are really gone. If they run, stop none of them,
            and repair the network.
            If they are down and still have their data directories, restart them with those, and nothing is lost. If
            not, stop all silos, make a copy of each directory that is left, and run 'orleans-raft recover
            --from-survivor DIRECTORY', with one --from-survivor for each silo that still has its data. That can lose the
            latest writes. Then empty the directories of all other silos, and start all silos.

      - alert: RaftMembershipLost
        expr: |
          max by (job, raft_cluster) (orleans_raft_membership_lost > 0 unless orleans_raft_catalog_lost > 0)
          unless on (job, raft_cluster) orleans_raft_in_majority{of="membership"} == 1
          unless on (job, raft_cluster) (orleans_raft_catalog_lost > 0 unless on (job, raft_cluster) orleans_raft_in_majority{of="catalog"} == 1)
        for: 30s
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#a-majority-is-lost
          summary: The membership table has no majority, so no silo can join, leave or be declared dead.
          remedy: >-
            First check on their machines that the missing silos are really gone. If they run, stop none of them,
            and repair the network.
            Start the voters that are down. If a majority of the voters is gone for good or has lost the folder
            clustering, stop all silos, empty that folder on each, take the silos that are gone out of Voters, lower
            VoterCount to match, and start all silos together. The folder holds no states.

      - alert: RaftMajorityLost
        expr: |
          max by (job, raft_cluster) (orleans_raft_without_majority and on (job, raft_cluster, instance) orleans_raft_problems{kind="majority-lost"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#a-majority-is-lost
          summary: "{{ $value }} groups have no majority. Their states cannot be read or written."
          remedy: >-
            First check on their machines that the missing silos are really gone. If they run, stop none of them,
            and repair the network.
            If they are down and still have their data directories, restart them with those, and nothing is lost. If
            not, run 'orleans-raft group recover --all'. That can lose the latest writes.

      - alert: RaftProblem
        # Callers fail, and a recovery would be the wrong remedy.
        expr: max by (job, raft_cluster, kind) (orleans_raft_problems{kind=~"command-throws|restart-first|restore|unanswered|unreached|voters-unreachable"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#in-the-status
          summary: The status reports a problem of the kind {{ $labels.kind }}.
          remedy: >-
            'orleans-raft status' names the cause and its remedy.

      - alert: RaftProblem
        # These are normal during a restart, or while silos are added or removed.
        expr: max by (job, raft_cluster, kind) (orleans_raft_problems{kind=~"draining|electing|few-copies|not-holder|not-ready|silo-starting"}) > 0
        for: 30m
        labels: { severity: warning, pace: slow }
        annotations:
          runbook: troubleshooting.html#in-the-status
          summary: The status has reported a problem of the kind {{ $labels.kind }} for half an hour.
          remedy: >-
            'orleans-raft status' names the cause and its remedy.

      - alert: RaftProblem
        # Every kind that no other rule covers, also those of later releases.
        expr: |
          max by (job, raft_cluster, kind) (orleans_raft_problems{
            kind!~"command-throws|restart-first|restore|unanswered|unreached|voters-unreachable",
            kind!~"draining|electing|few-copies|not-holder|not-ready|silo-starting",
            kind!~"silo-down|start-again|voter-needs-new-silo|voter-needs-spare",
            kind!~"backup-damaged|catalog-gone|catalog-lost|certificate-expired|certificate-expires|copies-lacking",
            kind!~"deliveries-stuck|disputed|event-stuck|increments-overdue|majority-lost|membership-lost",
            kind!~"queue-stalled|queues-full|subscriber-unreachable|subscription-stuck"
          }) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#in-the-status
          summary: The status reports a problem of the kind {{ $labels.kind }}.
          remedy: >-
            'orleans-raft status' names the cause and its remedy.

      - alert: RaftCertificateExpires
        # The silos judge the time that is left by the certificate's whole life, which may be a day or years.
        expr: max by (job, raft_cluster) (orleans_raft_problems{kind="certificate-expires"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#a-certificate-expires-or-is-rejected
          summary: A silo's certificate, or that of its authority, expires soon.
          remedy: >-
            Renew the certificate, and replace its files. The silos use them within seconds. A certificate that is set
            in code needs a rolling restart.

      - alert: RaftCertificateExpired
        expr: max by (job, raft_cluster) (orleans_raft_problems{kind="certificate-expired"}) > 0
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#a-certificate-expires-or-is-rejected
          summary: A silo's certificate has expired, so a silo or client that restarts cannot join.
          remedy: >-
            Stop no other silo. Renew the certificate, and replace its files, which needs no restart. If it is set in
            code, restart its silo with the new one, or all silos together if several have expired.

      - alert: RaftCopiesLacking
        expr: max by (job, raft_cluster) (orleans_raft_under_replicated) > 0
        # Longer than a rolling restart, and than RaftOptions.DeadAfter, after which the autopilot repairs.
        for: 15m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#a-silo-is-down
          summary: "{{ $value }} groups lack a working copy. One more failure may make them unavailable."
          remedy: >-
            Start any silo that is down, and do not stop another one. 'orleans-raft autopilot plan' shows what the
            cluster repairs by itself, and what keeps it from doing so.

      - alert: RaftSiloDown
        expr: up{job="orleans-raft"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#a-silo-is-down
          summary: Prometheus does not reach the silo at {{ $labels.instance }}.
          remedy: >-
            Start what is down, with an empty volume if its own is lost. If it runs, check the token and the addresses
            on the page of targets in Prometheus.

      - alert: RaftSiloDown
        # A pod that is pending or deleted is no target of Prometheus, so only the other silos miss it.
        expr: |
          max by (job, raft_cluster) (orleans_raft_problems{kind=~"silo-down|start-again|voter-needs-new-silo|voter-needs-spare"}) > 0 unless on (job, raft_cluster) up{job="orleans-raft"} == 0
        for: 5m
        labels: { severity: warning, source: silos }
        annotations:
          runbook: troubleshooting.html#a-silo-is-down
          summary: A silo is down, and Prometheus has no target for it.
          remedy: >-
            'orleans-raft status' names the cause and its remedy.

      - alert: RaftPeerUnreachable
        # A silo behind a cut link or with a rejected connection runs, so RaftProblem reports that.
        expr: min by (job, raft_cluster, peer) (orleans_raft_lane_up) == 0 unless on (job, raft_cluster) orleans_raft_problems{kind=~"link-cut|link-silent|rejected|silo-sick|silo-slow"}
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#a-silo-is-down
          summary: The silo {{ $labels.peer }} does not answer at least one other silo.
          remedy: >-
            First check whether {{ $labels.peer }} runs. If so, check its network and its processor load. If not, start
            it again, with an empty data directory if its own is lost.
            If it is gone for good, run 'orleans-raft silo remove {{ $labels.peer }}'. For a voter, that needs
            a running spare: a silo whose Voters setting also lists itself.

      - alert: RaftReplicaFaulted
        expr: orleans_raft_faulted > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#data-is-damaged
          summary: "{{ $value }} replicas on {{ $labels.silo }} have stopped because of an error."
          remedy: >-
            Read the cause in the log of {{ $labels.silo }}, fix it, and restart the silo. If the fault returns,
            'orleans-raft status' names the group and the command that repairs it.

      - alert: RaftGroupDisputed
        expr: max by (job, raft_cluster) (orleans_raft_disputed) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#data-is-damaged
          summary: The replicas of {{ $value }} groups differ, and no majority agrees. The status names the groups.
          remedy: >-
            Start any silo that is down. Otherwise read the evidence that 'orleans-raft autopilot events' names, and
            decide which replica is right. Run 'orleans-raft group rebuild GROUP WRONG --from RIGHT' with the names of
            their silos, once for each wrong replica. The next audit ends the alarm.

      - alert: RaftReplicaDamaged
        # The alert outlasts a quick repair, because the disk may still be faulty.
        expr: max by (job, raft_cluster, silo) (max_over_time(orleans_raft_damaged[1h])) > 0
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#data-is-damaged
          summary: "{{ $value }} replicas on {{ $labels.silo }} have been damaged in the last hour. The status names the groups."
          remedy: >-
            Check the disk of {{ $labels.silo }}. The autopilot rebuilds a damaged replica while it is On and a majority
            is intact. To do that yourself, run 'orleans-raft group rebuild GROUP {{ $labels.silo }}'.

      - alert: RaftBackupOverdue
        # CHANGE: twice the interval of your backups, in seconds. Without any backup, the age is the time since 1970.
        expr: min by (job, raft_cluster) (orleans_raft_backup_age) > 2 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#backups-are-overdue
          summary: The cluster has no good backup from the last two days.
          remedy: >-
            Run 'orleans-raft backup create'. It takes a backup now, or says what keeps backups from succeeding.
            Directory and Interval in the section Orleans:Raft:Backup set the schedule.

      - alert: RaftBackupDamaged
        expr: max by (job, raft_cluster) (orleans_raft_backup_damaged) > 0
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#a-backup-is-damaged
          summary: A backup that the cluster keeps cannot be restored, or only in part.
          remedy: >-
            'orleans-raft backup list' shows the damage. Put the files or the key back, and the next check notices that.
            After a failed verification, also run 'orleans-raft backup verify NAME'. To give the backup up, run
            'orleans-raft backup delete NAME'.

      - alert: RaftIncrementsOverdue
        # Only silos with IncrementInterval have this series. It is 1 after three intervals without an increment.
        expr: min by (job, raft_cluster) (orleans_raft_backup_increments_overdue) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#increments-are-overdue
          summary: The cluster takes no increments, so its loss would lose more writes than planned.
          remedy: >-
            Fix the cause that the status or the silos' log names, and the increments continue by themselves. They need
            a leader in every group, and a place for backups that all silos share.

      - alert: RaftDiskFilling
        expr: orleans_raft_disk_free_bytes / orleans_raft_disk_size_bytes < 0.2
        for: 15m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#a-disk-is-full
          summary: Only {{ $value | humanizePercentage }} of the volume of {{ $labels.silo }} is free.
          remedy: >-
            Enlarge the volume of {{ $labels.silo }}, or delete the files of other programs from it. The silo needs no
            restart. While writes still succeed, a further holder helps too. Never delete files in the data directory.

      - alert: RaftDiskAlmostFull
        # With the default ReserveBytes, a silo rejects writes below 128 MiB or a tenth of its volume, whichever is less.
        expr: |
          orleans_raft_disk_free_bytes / orleans_raft_disk_size_bytes < 0.05
          or (orleans_raft_disk_free_bytes / orleans_raft_disk_size_bytes < 0.15 and orleans_raft_disk_free_bytes < 512 * 2^20)
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#a-disk-is-full
          summary: Only {{ $value | humanizePercentage }} of the volume of {{ $labels.silo }} is free. It will soon reject writes.
          remedy: >-
            Enlarge the volume of {{ $labels.silo }}, or delete the files of other programs from it. The silo needs no
            restart. While writes still succeed, a further holder helps too. Never delete files in the data directory.

      - alert: RaftDiskHangs
        expr: orleans_raft_log_oldest_write_milliseconds > 500
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#the-cluster-is-slow
          summary: Writes to the log of {{ $labels.silo }} wait for more than half a second.
          remedy: >-
            Check the disk of {{ $labels.silo }}, and its limits for throughput and operations per second. Move to a
            faster one.

      - alert: RaftWritesFail
        expr: sum by (job, raft_cluster, family, outcome) (orleans_raft:failed_writes:increase5m{outcome!="busy"}) > 0
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#reads-or-writes-fail
          summary: Writes to {{ $labels.family }} have ended as {{ $labels.outcome }} in the last five minutes.
          remedy: >-
            'orleans-raft status' names the cause and its remedy while it lasts. Afterwards, read the logs of the silos.
            A write with an unknown outcome may have been stored.

      - alert: RaftReadsFail
        expr: sum by (job, raft_cluster, family, outcome) (orleans_raft:failed_reads:increase5m{outcome!="busy"}) > 0
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#reads-or-writes-fail
          summary: Reads from {{ $labels.family }} have ended as {{ $labels.outcome }} in the last five minutes.
          remedy: >-
            'orleans-raft status' names the cause and its remedy while it lasts. Afterwards, read the logs of the silos.
            A write with an unknown outcome may have been stored.

      - alert: RaftOverloaded
        expr: |
          sum by (job, raft_cluster, family) (orleans_raft:failed_writes:increase5m{outcome="busy"}) > 0
          or sum by (job, raft_cluster, family) (orleans_raft:failed_reads:increase5m{outcome="busy"}) > 0
        # One burst stays in the rules above for five minutes, and does not fire this.
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#the-cluster-is-slow
          summary: Requests to {{ $labels.family }} keep being rejected, because they arrive faster than they are served.
          remedy: >-
            Add silos, or limit the concurrency of the callers.

      - alert: RaftStateStoreBehind
        expr: orleans_raft_state_debt > 50
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#the-cluster-is-slow
          summary: The state store of {{ $labels.silo }} does not keep up with the writes.
          remedy: >-
            If this is the only such silo, check its disk and its processor load. Otherwise add silos, or raise
            RaftEngineOptions.StateCompactionBytesPerSecond if the disks have throughput to spare.

      - alert: RaftReplicaLags
        expr: orleans_raft_lag > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#the-cluster-is-slow
          summary: A replica on {{ $labels.silo }} is {{ $value }} entries behind.
          remedy: >-
            Check the processor load, the network, the disk and the log of {{ $labels.silo }}.

      - alert: RaftLeadersUnstable
        # A restart makes a silo lose each group once. The first loss need not be counted for this threshold.
        expr: |
          sum by (job, raft_cluster, silo) (increase(orleans_raft_leader_changes_total{change="lost"}[10m]))
          > 2 * max by (job, raft_cluster, silo) (orleans_raft_groups)
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#the-cluster-is-slow
          summary: The silo {{ $labels.silo }} keeps losing the leadership of its groups.
          remedy: >-
            Look for a processor limit, blocked thread pool threads, long garbage collections or packet loss. If the
            pauses cannot be avoided, raise RaftOptions.ElectionTicks.

  - name: orleans-raft-streams
    rules:
      - alert: RaftStreamDeliveryStuck
        # The series exists once a delivery has been failing for RaftStreamOptions.StuckAfter.
        expr: orleans_raft_stream_stuck > 0
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#events-do-not-arrive
          summary: >-
            The delivery of the stream {{ $labels.stream }} of {{ $labels.provider }} to {{ $labels.subscriber }} is stuck at
            the token {{ $labels.token }}.{{ if $labels.type }} The type {{ $labels.type }} cannot be read.{{ end }}
            The last error: {{ $labels.error }}
          remedy: >-
            'orleans-raft stream failing' lists the deliveries with their errors. Fix the subscribers, or skip or park the
            events that they cannot handle.

      - alert: RaftStreamQueueStalled
        # The series exists once a queue has made no progress for RaftStreamOptions.StuckAfter plus 10 s.
        expr: orleans_raft_stream_stalled > 0
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#events-do-not-arrive
          summary: The queue {{ $labels.queue }} of {{ $labels.provider }} makes no progress at the stream {{ $labels.stream }}.
          remedy: >-
            'orleans-raft status' names the stream and the cause. If the storage of subscriptions fails, repair it,
            or raise its MaxStateSize if the stream's subscriptions have outgrown that. Delivery then continues.
            For any other cause, restart the silo that leads the queue.

      - alert: RaftStreamLags
        expr: max by (job, raft_cluster, provider, queue) (orleans_raft_stream_lag_age) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#events-do-not-arrive
          summary: The queue {{ $labels.queue }} of {{ $labels.provider }} has an undelivered event that is over ten minutes old.
          remedy: >-
            'orleans-raft stream list' shows the lagging streams. Fix or speed up their subscribers.

      - alert: RaftStreamQueueFull
        expr: max by (job, raft_cluster, provider, queue) (orleans_raft_stream_fill) > 0.8
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: troubleshooting.html#events-do-not-arrive
          summary: Undelivered events take over 80% of the queue {{ $labels.queue }} of {{ $labels.provider }}.
          remedy: >-
            'orleans-raft stream list' shows the lagging streams. Fix their subscribers, or raise
            RaftStreamOptions.MaxQueueBytes.

      - alert: RaftStreamDeadLetters
        expr: sum by (job, raft_cluster, provider) (orleans_raft_stream_dead_letters) > 0
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#events-do-not-arrive
          summary: The stream provider {{ $labels.provider }} has {{ $value }} dead letters.
          remedy: >-
            'orleans-raft stream letters' lists them with their errors. Fix the subscribers and run
            'orleans-raft stream republish --all', or give the events up with 'orleans-raft stream purge --all'.

      - alert: RaftOutboxPending
        # A busy outbox is never empty, but its number of events also falls.
        expr: |
          orleans_raft_outbox_pending > 0
          and orleans_raft_outbox_pending >= max_over_time(orleans_raft_outbox_pending[5m])
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: troubleshooting.html#events-do-not-arrive
          summary: "{{ $value }} events wait in the outboxes of {{ $labels.provider }} on {{ $labels.silo }}, and do not get fewer."
          remedy: >-
            'orleans-raft stream list' shows which queue is full or does not answer. The events are not lost, and are
            published when it takes them.
