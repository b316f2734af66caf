# Prometheus alerting rules for `grid site run` and `grid status`. Add this file to rule_files in prometheus.yml.
#
# Each daemon serves /metrics on loopback only, so scrape it through a local agent or proxy. Alerts get their network
# and site labels from `grid_site_info`. Thresholds assume the default intervals: scrapes every 5 s, and polls and
# Kubernetes resyncs every 30 s.
groups:
  - name: grid-site
    rules:
      - alert: GridEvidenceRejected
        expr: >-
          grid_gateway_ingest_condition{reason="Rejected"}
          * on (job, instance) group_left (network, site) grid_site_info == 1
        labels:
          severity: critical
        annotations:
          summary: Gateways of {{ $labels.site }} rejected ingests
          description: >-
            The GatewayIngest condition of {{ $labels.site }} in {{ $labels.network }} is False: a gateway process has
            rejected ingests that have not been cleared. Run `grid evidence {{ $labels.site }}` to find the process.

      - alert: GridGatewaysSilent
        expr: >-
          grid_gateway_ingest_condition{reason="Stale"}
          * on (job, instance) group_left (network, site) grid_site_info == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Gateways of {{ $labels.site }} have stopped reporting
          description: >-
            No gateway has reported to {{ $labels.site }} in {{ $labels.network }} for more than ten minutes.

      - alert: GridEvidenceWritesFailing
        expr: >-
          increase(grid_gateway_feedback_events_total{event=~"write_failure|conflict_exhausted"}[10m])
          * on (job, instance) group_left (network, site) grid_site_info > 0
        labels:
          severity: critical
        annotations:
          summary: Reports to {{ $labels.site }} are not persisted ({{ $labels.event }})
          description: >-
            {{ $labels.site }} in {{ $labels.network }} cannot persist gateway reports and is returning HTTP 503. See the
            daemon's log for the file and the error.

      - alert: GridEvidenceOverflows
        expr: >-
          increase(grid_gateway_feedback_events_total{event="overflow"}[10m])
          * on (job, instance) group_left (network, site) grid_site_info > 0
        labels:
          severity: warning
        annotations:
          summary: Too many gateway processes report to {{ $labels.site }}
          description: >-
            {{ $labels.site }} in {{ $labels.network }} has no room for another gateway process: it tracks 128, and none
            is clean. New processes get HTTP 503 (with the legacy headers, HTTP 507 at 64 processes). Run
            `grid evidence {{ $labels.site }}` to find the rejections to clear.

      - alert: GridReportsOfStrangers
        expr: >-
          increase(grid_gateway_feedback_events_total{event="unauthorized"}[10m])
          * on (job, instance) group_left (network, site) grid_site_info > 0
        labels:
          severity: warning
        annotations:
          summary: Unauthorized gateway reports to {{ $labels.site }}
          description: >-
            {{ $labels.site }} in {{ $labels.network }} rejected reports sent with another site's certificate (HTTP 403).
            A gateway is configured with the wrong site, or a site's key is being misused.

      - alert: GridPeerPollsFailing
        expr: >-
          (
            sum by (job, instance, peer) (increase(grid_peer_poll_total{outcome!="success"}[5m])) > 0
            unless
            sum by (job, instance, peer) (increase(grid_peer_poll_total{outcome="success"}[5m])) > 0
          ) * on (job, instance) group_left (network, site) grid_site_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} cannot poll {{ $labels.peer }}"
          description: >-
            All polls of {{ $labels.peer }} by {{ $labels.site }} in {{ $labels.network }} have failed for ten minutes, so
            the peer's signals are missing. See the `outcome` label of grid_peer_poll_total for the cause.

      - alert: GridPeersUnreachable
        expr: >-
          sum by (job, instance) (grid_site_peer_unreachable)
          * on (job, instance) group_left (network, site) grid_site_info{mode!="poll"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} exchanges no gossip with {{ $value }} of its peers"
          description: >-
            {{ $labels.site }} in {{ $labels.network }} has no signals from these peers, which grid_site_peer_unreachable
            and `waits_for` in status.json name.

      - alert: GridSwimPortUnavailable
        expr: >-
          increase(grid_swim_failures_total{operation="bind"}[3m])
          * on (job, instance) group_left (network, site) grid_site_info > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} cannot bind its SWIM port"
          description: >-
            {{ $labels.site }} in {{ $labels.network }} runs without SWIM. In gossip mode, it exchanges no signals. See
            the daemon's log for the port and the error.

      - alert: GridSiteDuplicate
        expr: >-
          grid_site_duplicate
          * on (job, instance) group_left (network, site) grid_site_info == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Two daemons are running as {{ $labels.site }}
          description: >-
            Peers in {{ $labels.network }} alternate between the two daemons' signals and addresses. Stop one of them.

      - alert: GridPeerSignalsRefused
        expr: >-
          sum by (job, instance, peer, reason) (increase(grid_peer_signals_refused_total[15m]))
          * on (job, instance) group_left (network, site) grid_site_info > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} rejects samples from {{ $labels.peer }} ({{ $labels.reason }})"
          description: >-
            {{ $labels.peer }} keeps serving invalid samples, which {{ $labels.site }} in {{ $labels.network }} drops.

      - alert: GridProviderScrapesFailing
        expr: >-
          (
            sum by (job, instance, provider) (increase(grid_provider_scrape_total{outcome!="success"}[5m])) > 0
            unless
            sum by (job, instance, provider) (increase(grid_provider_scrape_total{outcome="success"}[5m])) > 0
          ) * on (job, instance) group_left (network, site) grid_site_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} cannot scrape its provider {{ $labels.provider }}"
          description: >-
            All scrapes of {{ $labels.provider }} by {{ $labels.site }} in {{ $labels.network }} have failed for ten
            minutes, so its load is unknown. See the `outcome` label of grid_provider_scrape_total for the cause; `empty`
            means that the response had no valid samples.

      # A daemon before 0.1.9 exports no lifetime, and gets the limits of a one-year certificate.
      - alert: GridCertificateExpiring
        expr: >-
          (grid_site_certificate_expiry_timestamp_seconds > 0)
          * on (job, instance) group_left (network, site) grid_site_info
          < on (job, instance) group_left () time() + (
            clamp_max(grid_site_certificate_lifetime_seconds / 12, 30 * 86400)
            or grid_site_certificate_expiry_timestamp_seconds * 0 + 30 * 86400
          )
        labels:
          severity: warning
        annotations:
          summary: The certificate of {{ $labels.site }} has not been renewed
          description: >-
            Less than a twelfth of its lifetime is left, and less than 30 days. If grid issues it, run
            `grid push {{ $labels.site }}` for the mesh {{ $labels.network }}. If another CA does, check its renewal.

      - alert: GridCertificateExpired
        expr: >-
          (grid_site_certificate_expiry_timestamp_seconds > 0)
          * on (job, instance) group_left (network, site) grid_site_info
          < on (job, instance) group_left () time() + (
            clamp_max(grid_site_certificate_lifetime_seconds / 120, 3 * 86400)
            or grid_site_certificate_expiry_timestamp_seconds * 0 + 3 * 86400
          )
        labels:
          severity: critical
        annotations:
          summary: The certificate of {{ $labels.site }} has expired or is about to
          description: >-
            In poll mode, {{ $labels.site }} then cannot exchange signals with other sites of {{ $labels.network }}.
            If grid issues the certificate, run `grid push {{ $labels.site }}`. If another CA does, check its renewal.

      - alert: GridCertificateRefused
        expr: >-
          grid_site_certificate_admitted
          * on (job, instance) group_left (network, site) grid_site_info == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Peers reject the certificate of {{ $labels.site }}
          description: >-
            The certificate of {{ $labels.site }} fails the checks that other sites of {{ $labels.network }} apply, so they
            do not receive its signals. `grid status --probe {{ $labels.site }}` gives the reason and the remedy.

      - alert: GridOverlayWritesFailing
        expr: >-
          increase(grid_overlay_write_failures_total[10m])
          * on (job, instance) group_left (network, site) grid_site_info > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.site }} cannot write its routing overlay"
          description: >-
            The gateways of {{ $labels.site }} in {{ $labels.network }} are routing with an outdated overlay. See the
            daemon's log for the file and the error.

      - alert: GridSiteFilesFailing
        expr: >-
          (grid_site_files_taken_up == bool 0)
          * on (job, instance) group_left (network, site) grid_site_info > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} cannot reload its configuration"
          description: >-
            The daemon is still using its previous configuration. Its log and `grid site check` show the file and the
            error. Pushes are atomic, so check whether something else modifies these files.

      - alert: GridSiteConfigOutdated
        expr: >-
          grid_site_config_age_seconds
          * on (job, instance) group_left (network, site) grid_site_info > 600
        labels:
          severity: critical
        annotations:
          summary: The configuration of {{ $labels.site }} is more than ten minutes old
          description: >-
            {{ $labels.site }} in {{ $labels.network }} has not loaded all of its files or Kubernetes resources since
            then, and may still trust a removed site. See `waits_for` in status.json for the error.

      - alert: GridSignalsLeftOut
        expr: >-
          increase(grid_signals_rows_left_out_total[15m])
          * on (job, instance) group_left (network, site) grid_site_info > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} is truncating its signals responses"
          description: >-
            Peers or gateways of {{ $labels.site }} in {{ $labels.network }} do not receive all of its samples. Reduce
            the number of samples that its providers export.

      - alert: GridListenerFull
        expr: >-
          sum by (job, instance, reason) (increase(grid_signals_connections_refused_total[10m]))
          * on (job, instance) group_left (network, site) grid_site_info > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.site }} refuses connections ({{ $labels.reason }})"
          description: >-
            The signals listener of {{ $labels.site }} in {{ $labels.network }} has reached its total, per-site or
            per-source connection limit. grid_signals_connections shows the open connections by kind.

      - alert: GridSiteGone
        expr: >-
          count by (network, site) (last_over_time(grid_site_info[1h]))
          unless
          count by (network, site) (grid_site_info)
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The site daemon of {{ $labels.site }} is down or unreachable
          description: >-
            The daemon was up within the last hour, but has not been scraped for ten minutes. Run
            `grid status --probe {{ $labels.site }}`.

  # For the text file of `grid status --probe --format prometheus`. Thresholds assume hourly probes and daily backups.
  - name: grid-status
    rules:
      - alert: GridStatusStale
        expr: time() - grid_status_timestamp_seconds > 3 * 3600
        labels:
          severity: warning
        annotations:
          summary: The status of {{ $labels.mesh }} is out of date
          description: >-
            The scheduled `grid status --probe` has written no metrics for three hours, so the other rules see
            old values. Read the output of its job.

      - alert: GridMeshNeedsAttention
        expr: grid_status_needs_attention == 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.mesh }} has an open problem"
          description: >-
            `grid status --probe` has reported a problem for six hours, and gives the next step.

      - alert: GridMachineBehind
        expr: grid_status_machine_behind == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} in {{ $labels.mesh }} is behind"
          description: >-
            The machine has differed from the declaration for two hours. Run `grid status {{ $labels.node }}`.

      - alert: GridMachineUnhealthy
        expr: grid_status_machine_healthy == 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node }} in {{ $labels.mesh }} has failed its probe"
          description: >-
            The machine is unreachable, has drifted or has an unhealthy service. Run `grid status --probe
            {{ $labels.node }}`.

      - alert: GridWarning
        expr: grid_status_findings{severity="warning"} > 0
        labels:
          severity: warning
        annotations:
          summary: The probe of {{ $labels.mesh }} has a warning of the kind {{ $labels.kind }}
          description: >-
            `grid status --probe {{ $labels.node }}` shows the warning and its remedy.

      - alert: GridRolloutHalted
        expr: grid_status_rollout_halted == 1
        labels:
          severity: warning
        annotations:
          summary: The rollout of {{ $labels.service }} in {{ $labels.mesh }} is halted
          description: >-
            A machine has failed, and the remaining ones are not updated. `grid status` shows the cause.

      - alert: GridCertificateExpiresSoon
        expr: grid_status_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels:
          severity: critical
        annotations:
          summary: A certificate of {{ $labels.service }} on {{ $labels.node }} expires soon
          description: >-
            Less than seven days are left. Run `grid status --probe {{ $labels.node }}`.

      - alert: GridBackupOverdue
        expr: time() - grid_status_last_backup_timestamp_seconds > 36 * 3600
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.service }} in {{ $labels.mesh }} has no recent backup"
          description: >-
            No complete backup was made in the last 36 hours. Read the output of the job that runs `grid
            backup`.
