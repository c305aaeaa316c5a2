// Package admin is the HTTP listener: metrics, health and profiles.
//
//	/                  the web console (console.go), with chart data from all brokers (activity.go)
//	/metrics           Prometheus text, made at each scrape from what the broker counts
//	/livez             200 while the process answers
//	/readyz[?verbose]  200 while clients are served, else 503 and why
//	/api/v1/topics, groups, cluster  the service layer, acting as the caller (manage.go)
//	/api/v1/safe-to-restart[?node=N]  200 while a broker can be stopped, else 409 and why
//	/api/v1/transactions[/ID[/prepare|/complete]]  two-phase commit; errors are problem details (RFC 9457)
//	/api/v1/topics/TOPIC/keys/KEY and neighbours     records, by default for loopback peers (records.go)
//	/debug/pprof/      profiles, for loopback peers alone
//
//	node ──Serve(Source)──► collector ◄── scrape      api.Stats, engine, groups, server: all read
//	node ──Options.State──► /readyz, brokerstate      in place, nothing is counted twice
//	engine, member ──events──► Replication            but elections and replicas in sync
//	other brokers ◄──MethodUnread──► collector        lags of partitions without a replica here
//
// Health and metrics need a login only from other machines (monitors.go). Every other route calls Server.admit, which checks the host name and
// authenticates the caller, and then asks the broker's authorizer (access.go, hosts.go, origin.go, login.go). Package httpserver
// limits the connections of all addresses. Server.Listen serves another API behind the same checks.
//
// Metric names are those that dashboards and alerts for Kafka ask for, where there is one; our own
// begin with sluice_ and count in seconds and bytes. Families is the one list of them, including those that the
// rows of features.All declare: the collector, its tests and docs/reference/metrics.md come from it.
//
// Invariants:
//
//	M1  A scrape has a bound: it waits groupsWithin for the coordinator and allAskedWithin for other
//	    brokers, looks lagsWithin for what those lack, and reads logs for time lags within looksWithin and
//	    maxLookBytes. A lag that is left out has no series and counts in sluice_metrics_lags_left_out.
//	M2  Lag is never negative, and a time lag is that of the first unread record exactly; without a commit, see locate.
//	M3  Before and after the broker serves, a scrape shows its state and its build, and no number of
//	    the broker's parts.
//	M4  Sums over all brokers are right: a partition is told of by its leader, the cluster, and a
//	    partition without a leader, by the active controller, a group by its coordinator.
//	M5  No name can fail a scrape. Distinct groups have distinct labels, and valid UTF-8 is unchanged.
//
// Goroutines: one per address, the sampler, one per batch of expired offsets, and those of net/http for requests; Server.Stop ends them and waits.
package admin
