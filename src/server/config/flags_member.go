package config

import "time"

func registerMember(r *registrar, c *Config) {
	r.section("Member")
	r.str(&c.Name, "name", DefaultName, "Unique member name, as used in --initial-cluster.")
	r.str(&c.DataDir, "data-dir", "", `Data directory. Defaults to "<name>.etcd" in the working directory.`)
	r.str(&c.WALDir, "wal-dir", "", "Dedicated WAL directory. By default, the WAL is in the data directory.")
	r.urls(&c.ListenPeerURLs, "listen-peer-urls", DefaultListenPeerURL,
		"URLs to listen on for peer traffic. Hosts must be IP addresses or localhost.")
	r.urls(&c.ListenClientURLs, "listen-client-urls", DefaultListenClientURL,
		"URLs to listen on for client traffic. Requires --advertise-client-urls.")
	r.urls(&c.ListenClientHTTPURLs, "listen-client-http-urls", "", "Separate URLs for HTTP clients. If set, --listen-client-urls serves only gRPC.")
	r.urls(&c.ListenMetricsURLs, "listen-metrics-urls", "", "Additional URLs that serve /metrics and /health.")
	c.Raft.HeartbeatInterval = 100 * time.Millisecond
	r.value((*millis)(&c.Raft.HeartbeatInterval), "heartbeat-interval", "Interval between leader heartbeats, in milliseconds.")
	c.Raft.ElectionTimeout = time.Second
	r.value((*millis)(&c.Raft.ElectionTimeout), "election-timeout",
		"Milliseconds without a heartbeat before a follower starts an election. At least 5 heartbeat intervals, at most 50000.")
	r.bool(&c.Raft.InitialElectionTickAdvance, "initial-election-tick-advance", true,
		"Skip most of the first election timeout at startup, once a quorum is connected.")
	r.uint64(&c.Raft.SnapshotCount, "snapshot-count", DefaultSnapshotCount,
		"Applied raft entries between disk snapshots; fewer if they total 256 MiB or 1.5% of the memory budget. 0 means the default.")
	r.uint64(&c.Raft.SnapshotCatchupEntries, "snapshot-catchup-entries", DefaultSnapshotCatchupEntries,
		"Raft entries kept for slow followers. Their total size is limited to 256 MB, "+
			"or to 50 KiB times this number if that is more. What exceeds 1.5% of the memory budget is read from the WAL. 0 means the default.")
	r.uint(&c.Storage.MaxSnapshots, "max-snapshots", 5, "Number of snapshot files to keep; 0 keeps all. Deprecated.")
	r.uint(&c.Storage.MaxWALs, "max-wals", 5, "Number of WAL files to keep, or more while another member is behind; 0 keeps all.")
	r.int64(&c.Storage.QuotaBytes, "quota-backend-bytes", 0,
		"Database size above which writes are rejected. 0 means 2 GiB; a negative value disables the quota.")
	r.bool(&c.Storage.AutoDefrag, "auto-defrag", true,
		"Defragment online, one member at a time, when half of the database file is free or the quota is near. "+
			"If false, free pages count against the quota. Not in etcd.")
	r.uint(&c.Limits.MaxTxnOps, "max-txn-ops", 128, "Maximum operations per transaction.")
	r.uint(&c.Limits.MaxRequestBytes, "max-request-bytes", DefaultMaxRequestBytes, "Maximum request size. A value above 511 MiB is lowered to that.")
	r.uint(&c.Limits.MaxApplyLag, "max-apply-lag", 5000,
		`Backlog of committed but unapplied entries above which requests fail with "too many requests". Not in etcd.`)
	r.int64(&c.Limits.MemoryBudgetBytes, "memory-budget-bytes", 0,
		"Memory that the member may use, at least 64 MiB. 0 means the smaller of the cgroup limit and the machine's memory. Not in etcd.")
	c.Limits.MaxConcurrentStreams = 1<<32 - 1
	r.value((*uint32Value)(&c.Limits.MaxConcurrentStreams), "max-concurrent-streams", "Maximum concurrent gRPC streams per client connection.")
	r.duration(&c.GRPC.KeepAliveMinTime, "grpc-keepalive-min-time", 5*time.Second,
		"Minimum interval between a client's keepalive pings. Does not apply if a TLS port serves both gRPC and HTTP.")
	r.duration(&c.GRPC.KeepAliveInterval, "grpc-keepalive-interval", 2*time.Hour, "Idle time before the server pings a client. 0 disables pings.")
	r.duration(&c.GRPC.KeepAliveTimeout, "grpc-keepalive-timeout", 20*time.Second, "Timeout for server keepalive pings.")
	r.duration(&c.Raft.ReadTimeout, "raft-read-timeout", 5*time.Second, "Read timeout for peer connections; at least 5s.")
	r.duration(&c.Raft.WriteTimeout, "raft-write-timeout", 5*time.Second, "Write timeout for peer connections; at least 5s.")
	r.bool(&c.SocketReusePort, "socket-reuse-port", false,
		"Set SO_REUSEPORT, so that a new process can start before this one exits. Unsupported on Windows.")
	r.bool(&c.SocketReuseAddress, "socket-reuse-address", false, "Set SO_REUSEADDR on listeners. It is always set, except on Windows.")
	r.bool(&c.MemoryMlock, "memory-mlock", false, "Lock the database file in memory. It must fit within RLIMIT_MEMLOCK. Unsupported on Windows.")
	r.str(&c.ConfigFile, "config-file", "", "YAML or JSON configuration file. If set, all other flags and environment variables are ignored.")
}

func registerCluster(r *registrar, c *Config) {
	r.section("Cluster")
	cl := &c.Cluster
	r.urls(&cl.InitialAdvertisePeerURLs, "initial-advertise-peer-urls", DefaultListenPeerURL, "URLs that other members use to reach this member.")
	r.urls(&cl.AdvertiseClientURLs, "advertise-client-urls", DefaultListenClientURL, "URLs that clients use to reach this member.")
	r.str(&cl.InitialCluster, "initial-cluster", unsetInitialCluster,
		`Initial members, as "name=URL,name=URL". Defaults to this member alone.`)
	cl.InitialClusterState = ClusterStateNew
	r.value(choice{&cl.InitialClusterState, []string{ClusterStateNew, ClusterStateExisting, ClusterStateAuto}, refuseShort}, "initial-cluster-state",
		`"new" to bootstrap a cluster, "existing" to join one after "member add". "auto", which etcd lacks, asks the members in `+
			"--initial-cluster which applies, and adds and removes members by itself.")
	r.str(&cl.SizeFile, "cluster-size-file", "",
		`In state "auto": a file with the number of members of --initial-cluster, counted from its start, that should form the cluster. `+
			"It is reloaded when it changes. Defaults to all of them. Not in etcd.")
	r.str(&cl.BootstrapBackup, "bootstrap-from-backup", "",
		`In state "auto": if all members are empty, restore the backups at this URL with quoin-backup. Not in etcd.`)
	r.duration(&cl.MaxShutdownDelay, "max-shutdown-delay", 150*time.Second,
		`In state "auto": how long to keep running after SIGTERM while the other members need this one for a quorum. Not in etcd.`)
	r.duration(&cl.ScaleDownWait, "scale-down-wait", 0,
		`In state "auto": how long to wait after SIGTERM for a smaller desired size, if all members are stopping or there are only two. `+
			"For supervisors that stop members before the size arrives, such as Kubernetes. Not in etcd.")
	r.str(&cl.InitialClusterToken, "initial-cluster-token", DefaultClusterToken,
		"Token that distinguishes clusters bootstrapped with the same URLs.")
	r.bool(&cl.StrictReconfigCheck, "strict-reconfig-check", true, "Reject membership changes that would cause quorum loss.")
	r.bool(&c.Raft.PreVote, "pre-vote", true, "Use raft pre-vote, so that a reconnecting member does not disrupt the leader.")
	r.int(&c.Limits.MaxLearners, "max-learners", 1, "Maximum number of learners in the cluster.")
	r.bool(&cl.AutoPromoteLearners, "auto-promote-learners", false,
		"Promote learners that have caught up. Applies while this member is the leader. Not in etcd.")
	r.bool(&cl.AutoRejoin, "auto-rejoin", true,
		"If the data directory was wiped or rolled back, catch up from the leader before voting again. If false, exit instead. "+
			"Also lets the member replace a damaged WAL, and data that a majority has outvoted. Not in etcd.")
	r.bool(&cl.HoldVersion, "hold-cluster-version", false,
		`Keep the cluster version until "quoinctl migrate finalize". Versions 3.4 and 3.5 are always kept. Not in etcd.`)
	r.value(v2Stage{&c.Storage.DropV2}, "v2-deprecation",
		`With "write-only-drop-data" or "gone", discard keys of the v2 API instead of refusing to start.`)
	r.duration(&cl.DowngradeCheckTime, "downgrade-check-time", defaultDowngradeCheckTime, "Interval between checks for a completed downgrade.")
	r.bool(&c.Storage.ForceNewCluster, "force-new-cluster", false,
		"Start a single-member cluster from the existing data. For disaster recovery only.")

	r.section("Compaction")
	r.str(&c.Compaction.Mode, "auto-compaction-mode", CompactionModePeriodic,
		`"periodic" retains history by age, "revision" by revision count. "quota", which etcd lacks, retains as much as fits `+
			"and compacts the oldest when the database nears its quota.")
	r.str(&c.Compaction.Retention, "auto-compaction-retention", "0",
		"History to retain: a duration or number of hours in periodic and quota mode, a count in revision mode. "+
			"0 disables auto-compaction, except that quota mode still compacts near the quota.")
	r.int(&c.Compaction.BatchLimit, "compaction-batch-limit", 0, "Maximum revisions deleted per compaction batch. 0 means 1000.")
	r.duration(&c.Compaction.SleepInterval, "compaction-sleep-interval", 0, "Pause between compaction batches. 0 means 10ms.")
}
