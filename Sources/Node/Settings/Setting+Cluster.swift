extension Setting {
    static let cluster: [Setting] = [
        Setting(
            .cluster, "join", repeatable: \.join, Address(),
            "peer address of a member to join (repeatable)",
            """
            A node that has no cluster yet asks these members in turn to admit it. Without 'join' it
            bootstraps a single-node cluster. Later starts use the members stored in 'data-dir', and
            use this list to find members whose address has changed. List two or three, so that one
            can be down. All nodes can share one list that includes themselves: the first entry
            bootstraps the cluster, which serves keys once all others have joined or answered that
            they have none.
            """),
        Setting(
            .cluster, "found", \.isFounding, Flag(), default: "no",
            "bootstrap a new single-node cluster, skipping the safety checks",
            """
            A node without 'join' bootstraps a cluster when 'data-dir' is missing or empty. It
            refuses if the directory holds the remains of a database, and it stops serving if
            members of another cluster list its address. The first node of a 'join' list serves no
            key until all others have answered. With yes it bootstraps and serves anyway.
            Use it for one start, never in the configuration file, where it would create a second
            cluster after the loss of the directory. It also confirms that a restored directory that
            lists no other member is the whole cluster, which re-enables tombstone GC.
            """),
        Setting(
            .cluster, "recover", \.recovery, RecoveryType(), default: "no",
            "start from a corrupt or lost data directory",
            """
            A node whose data is corrupt refuses to start. With yes it salvages what is readable. If
            'data-dir' is empty, the node takes over an existing member of the cluster in 'join':
            the one with the same 'peer-listen', or the one whose number is given here. The other
            replicas restore the missing data and serve it meanwhile. Use it for one start. It
            changes nothing if the data is intact, but left on it hides a failing disk.
            """),
        Setting(
            .cluster, "join-as-new", \.joinsAsNew, Flag(), default: "no",
            "join as a new member, even at the address of an old one",
            """
            A node whose 'data-dir' is empty takes the place of the member that is registered at its
            peer address, if all other members are up and have copies of its keys. If it may be a
            member but that is not certain, it exits and says so. With yes it always joins as a new
            member; remove the old one with 'martletctl replace' or 'martletctl forget'. Use it for
            one start, not in the configuration file.
            """),
        Setting(
            .cluster, "restore", \.restore, BoundedText(range: 0...4000, placeholder: "FOLDER"),
            default: "",
            "initialize the data directory from a backup",
            """
            The folder or s3://BUCKET/PREFIX that `martletctl backup` wrote to. The node creates a
            new single-node cluster with all data of the backup, which other nodes can then join.
            Given one member's folder, such as FOLDER/node-2, it becomes that member again.
            FOLDER@NAME selects an older backup, and FOLDER@2026-12-30T14:05 the last one up to that
            time in UTC. Ignored unless 'data-dir' is empty.
            """),
        Setting(
            .cluster, "restore-cluster", \.restoreCluster,
            BoundedText(range: 0...32, placeholder: "ID"), default: "",
            "the cluster whose backup 'restore' uses",
            """
            Its ID, or a prefix of the ID, as `martletctl backup --list` shows it. A restore from a
            location with backups of several clusters needs this or a backup's name.
            """),
        Setting(
            .cluster, "restore-keys", \.restoresKeys, Flag(), default: "yes",
            "whether 'restore' of a cluster includes its keys",
            """
            With no, the new cluster has only the backup's keyspaces, users and scripts. Join the
            other nodes and then run `martletctl restore`, so that no node needs room for all data.
            """),
        Setting(
            .cluster, "zone", \.zone, BoundedText(range: 1...63, placeholder: "NAME"),
            default: "default",
            "failure domain of this node",
            """
            A rack, a room or an availability zone. The replicas of a key are placed in different
            zones if there are enough. Zones of very different total weight make that impossible for
            some partitions; `martletctl ring` shows how many.
            """),
        Setting(
            .cluster, "weight", \.weight, Count(1...10_000), default: "100",
            "this node's share of the data, relative to the others",
            """
            A node of weight 200 stores twice as much as one of weight 100. A node never stores a
            key twice, so a very large weight is capped. The value is used when the node joins;
            change it later with `martletctl weigh`.
            """),
        Setting(
            .cluster, "partitions", \.partitions, PowerOfTwo(range: 64...16384), default: "256",
            agreement: .founded,
            "number of partitions on the ring",
            """
            A partition is the unit of placement and rebalancing. Shares are even to within one
            partition, so aim for at least ten per node (partitions * n / nodes). Each costs every
            node a little memory. 256 is enough for about 75 nodes at n = 3. Joining nodes adopt the
            cluster's value; `martletctl partitions` doubles it.
            """),
        Setting(
            .cluster, "feature-level", \.featureLevel, Automatic(Count(1...7)), default: "auto",
            agreement: .founded,
            "the feature level of a new cluster",
            """
            The feature level determines which formats a cluster uses. auto is the highest level
            that this release supports. Use 5 if nodes of release 0.4.0 are to join. A lower value
            means 5.
            A cluster that is restored from a backup starts at no lower level than the backup's.
            For an existing cluster, see `martletctl upgrade`.
            """),
        Setting(
            .cluster, "shards", \.shards, Automatic(Count(1...64)), default: "auto",
            "number of event loops that serve requests",
            """
            Each shard is one thread with its own partitions and its own part of the object cache.
            auto = max(1, cores / 2), at most 16, which leaves cores for fsync, compaction and the
            kernel's network stack. Cores are counted from the affinity mask and the cgroup quota.
            More shards than cores gain nothing. Capped at 'partitions'.
            """),
        Setting(
            .cluster, "rebalance", \.rebalance, Choice(), default: "auto", isChangeable: true,
            agreement: .same,
            "whether rebalancing starts automatically",
            """
            Joins, decommissions, removals and changes of weight or zone are collected in a plan.
            auto: the plan starts after 'rebalance-settle-ms'. manual: it waits for `martletctl
            commit`. The Raft leader's setting decides. An empty cluster needs no plan.
            """),
        Setting(
            .cluster, "rebalance-settle-ms", \.rebalanceSettleMs,
            TimeSpan(.milliseconds, 0...3_600_000),
            default: "3000", isChangeable: true, agreement: .same,
            "time that a plan waits for further changes",
            """
            With 'rebalance auto', partitions start to move once the membership has been stable for
            this long. Nodes that join within this time of each other share one plan, so no data
            moves twice.
            """),
        Setting(
            .cluster, "probe-period-ms", \.probePeriodMs,
            TimeSpan(.milliseconds, 200...10_000), default: "500",
            agreement: .same,
            "probe interval of the failure detector",
            """
            In each period the node pings one member. A member that answers neither directly nor
            through others becomes suspect, and reads ask it last. Unless it refutes the suspicion,
            it is declared dead after 12 periods, or after as few as 4 as other members confirm the
            suspicion. Above eight members both times grow with log10 of their number. A stalled or
            partitioned node is therefore detected within seconds; a process that exits is detected
            at once, because its connections close. The cost is about two small messages per period
            at any cluster size. Lower values detect failures sooner, but suspect slow members more
            often.
            """),
        Setting(
            .cluster, "cluster-mode", \.isClusterMode, Flag(), default: "no", isChangeable: true,
            agreement: .same,
            "report Redis Cluster mode in INFO and HELLO",
            """
            Some client libraries use INFO to choose between their plain and cluster-aware clients.
            Cluster-aware clients combine the replies of all masters, so with yes every node is the
            master of a share of the slots, none is listed as a replica, and DBSIZE, KEYS, SCAN and
            RANDOMKEY cover that share only. Every node accepts every key in either mode.
            """),
    ]
}
