extension Setting {
    static let cluster: [Setting] = [
        Setting(
            .cluster, "join", repeatable: \.join, Address(),
            "the peer address of a member to join (repeatable)",
            """
            A node that has no cluster yet asks these members, one after the other, to take it in.
            Without any it makes a cluster of one. Later starts go by what 'data-dir' knows, and
            look here for members that are not where they were. Give two or three, so that one may
            be away. All nodes may have one list, which names them, too: the first of it makes the
            cluster when all others are there to be asked and have none.
            """),
        Setting(
            .cluster, "found", \.isFounding, Flag(), default: "no",
            "make a cluster of one, whatever speaks against it",
            """
            A node without 'join' founds a cluster of one when 'data-dir' is missing or empty. It
            refuses if the directory has the remains of a database, and stops serving when members
            of another cluster know its address as one of theirs. With yes it founds one and serves
            regardless. Use it for one start, not in the configuration file, where it would found a
            second cluster once the directory is lost. It also confirms that a restored directory
            that names no other member is the whole cluster, which then purges tombstones again.
            """),
        Setting(
            .cluster, "recover", \.recovery, RecoveryType(), default: "no",
            "start with what is left of lost or damaged data",
            """
            A node whose data is damaged does not start, and says so. With yes it starts with what
            is readable. One whose 'data-dir' is empty takes its place in the cluster of 'join'
            again: that of the member with its 'peer-listen', or of the one with the number that is
            given here. The other replicas give back what is missing, and answer for it until then.
            For one start: where nothing is missing it does nothing, but left on it hides that a
            disk fails.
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
            .cluster, "restore", \.restore, Text(range: 0...4000, placeholder: "FOLDER"),
            default: "",
            "begin with the data of a backup",
            """
            A folder that `martletctl backup` has written to. The node makes a new cluster of one
            that has all data of the backup, whatever it was of; others may join it. With the folder
            of one member in it, such as FOLDER/node-2, it is that member again, as it was then.
            FOLDER@NAME is an earlier backup than the last. It counts at a first start only, when
            'data-dir' is empty.
            """),
        Setting(
            .cluster, "zone", \.zone, Text(range: 1...63, placeholder: "NAME"), default: "default",
            "the failure domain of this node",
            """
            A rack, a room, a cloud's zone: what fails together. The replicas of a key are put into
            different zones where there are enough of them. Zones of very different weight make that
            impossible for some keys; `martletctl ring` says for how many.
            """),
        Setting(
            .cluster, "weight", \.weight, Count(1...10_000), default: "100",
            "this node's share of the data, relative to the others",
            """
            A node of weight 200 holds twice what a node of weight 100 does. A node never holds a
            key twice: one that weighs more than all others together gets less than its weight asks.
            It counts when the node joins; `martletctl weigh` changes it later.
            """),
        Setting(
            .cluster, "partitions", \.partitions, PowerOfTwo(range: 64...16384), default: "256",
            agreement: .founded,
            "how many partitions the ring has",
            """
            A partition is the unit in which data is placed and moved. Shares are even to within one
            partition, so ten or more for each node (partitions · n / nodes) keep them so; each
            costs every node a little memory and bookkeeping. 256 serve up to about 75 nodes at n =
            3. Nodes that join take over the cluster's number; 'martletctl partitions' doubles it.
            """),
        Setting(
            .cluster, "shards", \.shards, Automatic(Count(1...64)), default: "auto",
            "how many event loops serve requests",
            """
            Each shard is one thread with its own partitions and its own part of the object cache.
            auto = max(1, cores / 2), at most 16: the other cores are for fsync, compaction and the
            kernel's network stack. More shards than cores only take turns; fewer leave cores idle.
            The cores are those that the affinity mask and the cgroup's quota allow. Never more than
            'partitions'.
            """),
        Setting(
            .cluster, "rebalance", \.rebalance, Choice(), default: "auto", isChangeable: true,
            agreement: .same,
            "whether partitions move when the members change",
            """
            Members that join, leave, are removed, weighed or put into another zone make a plan.
            auto: it begins by itself, after 'rebalance-settle-ms'. manual: it waits for `martletctl
            commit`. What counts is the setting of the member that leads: give it to all. A cluster
            that holds no data needs no plan.
            """),
        Setting(
            .cluster, "rebalance-settle-ms", \.rebalanceSettleMs,
            TimeSpan(.milliseconds, 0...3_600_000),
            default: "3000", isChangeable: true, agreement: .same,
            "how long a plan waits for further changes",
            """
            With 'rebalance auto' partitions begin to move when the members have not changed for so
            long. Nodes that are started within that time of each other make one plan, and nothing
            is moved twice.
            """),
        Setting(
            .cluster, "probe-period-ms", \.probePeriodMs,
            TimeSpan(.milliseconds, 200...10_000), default: "500",
            agreement: .same,
            "how often this node looks whether another member is there",
            """
            In each period one member is asked for a sign of life; one that gives none within a
            period, not through others either, is suspected and asked last for reads, and taken for
            dead after four more (times log10 of the members) when it does not object. A process
            that stands still, or a machine that is cut off, is so noticed within seconds; one that
            has ended at once, since its connections break. The cost is about four small messages a
            period, however many members there are. Lower: faster, and members that are only slow
            are suspected more often. Higher: requests wait longer for members that are gone.
            """),
        Setting(
            .cluster, "cluster-mode", \.isClusterMode, Flag(), default: "no", isChangeable: true,
            agreement: .same,
            "whether INFO and HELLO say that this is a Redis Cluster",
            """
            Some client libraries choose between their plain and their cluster-aware client by what
            INFO reports. Cluster-aware ones add up what all masters tell: with 'yes' each node is
            the master of its part of the slots and none is a replica, and DBSIZE, KEYS, SCAN and
            RANDOMKEY tell of that part. Every node takes every command either way.
            """),
    ]
}
