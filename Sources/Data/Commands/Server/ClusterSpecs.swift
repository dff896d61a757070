/// What cluster-aware clients ask. Names, arities, flags and texts are Redis'.
enum ClusterSpecs {
    static let all: [CommandSpec] = [
        CommandSpec(
            "cluster", arity: -2, group: .cluster, since: "3.0.0",
            flags: [],
            categories: [.slow],
            complexity: "Depends on subcommand.",
            summary: "A container for cluster commands",
            subcommands: [
                CommandSpec(
                    "cluster|slots", arity: 2, group: .cluster, since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(N) where N is the total number of Cluster nodes",
                    summary: "Get array of Cluster slot to node mappings",
                    deprecation: Deprecation(
                        since: "7.0.0",
                        replacement: "`CLUSTER SHARDS`")),
                CommandSpec(
                    "cluster|shards", arity: 2, group: .cluster, since: "7.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(N) where N is the total number of cluster nodes",
                    summary: "Get array of cluster slots to node mappings"),
                CommandSpec(
                    "cluster|nodes", arity: 2, group: .cluster, since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(N) where N is the total number of Cluster nodes",
                    summary: "Get Cluster config for the node"),
                CommandSpec(
                    "cluster|info", arity: 2, group: .cluster, since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Provides info about Redis Cluster node state"),
                CommandSpec(
                    "cluster|myid", arity: 2, group: .cluster, since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Return the node id"),
                CommandSpec(
                    "cluster|keyslot", arity: 3, group: .cluster, since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    complexity: "O(N) where N is the number of bytes in the key",
                    summary: "Returns the hash slot of the specified key"),
                CommandSpec(
                    "cluster|countkeysinslot", arity: 3, group: .cluster,
                    since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Return the number of local keys in the specified hash slot",
                    run: .sessionAlone),
                CommandSpec(
                    "cluster|getkeysinslot", arity: 4, group: .cluster,
                    since: "3.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(log(N)) where N is the number of requested keys",
                    summary: "Return local key names in the specified hash slot",
                    run: .sessionAlone),
                CommandSpec(
                    "cluster|replicas", arity: 3, group: .cluster, since: "5.0.0",
                    flags: [.admin, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "List replica nodes of the specified master node"),
                CommandSpec(
                    "cluster|slaves", arity: 3, group: .cluster, since: "3.0.0",
                    flags: [.admin, .stale],
                    categories: [.admin, .slow, .dangerous],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "List replica nodes of the specified master node",
                    deprecation: Deprecation(since: "5.0.0", replacement: "`CLUSTER REPLICAS`")),
                CommandSpec(
                    "cluster|links", arity: 2, group: .cluster, since: "7.0.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(N) where N is the total number of Cluster nodes",
                    summary: "Returns a list of all TCP links to and from peer nodes in cluster"),
                CommandSpec(
                    "cluster|regionslots", arity: 3, group: .cluster, since: "7.2.0",
                    flags: [.stale], categories: [.slow], tips: ["nondeterministic_output"],
                    complexity: "O(N) where N is the total number of Cluster nodes",
                    summary: "Returns the slot map of the named region, if it is reachable."),
                CommandSpec(
                    "cluster|myshardid", arity: 2, group: .cluster,
                    since: "7.2.0",
                    flags: [.stale],
                    categories: [.slow],
                    tips: ["nondeterministic_output"],
                    complexity: "O(1)",
                    summary: "Returns the shard ID of a node."),
                CommandSpec(
                    "cluster|help", arity: 2, group: .cluster, since: "5.0.0",
                    flags: [.loading, .stale],
                    categories: [.slow],
                    complexity: "O(1)",
                    summary: "Show helpful text about the different subcommands",
                    run: .help("CLUSTER", clusterHelp)),
            ]),
        CommandSpec(
            "readonly", arity: 1, group: .cluster, since: "3.0.0",
            flags: [.loading, .stale, .fast],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Enables read queries for a connection to a cluster replica node"),
        CommandSpec(
            "readwrite", arity: 1, group: .cluster, since: "3.0.0",
            flags: [.loading, .stale, .fast],
            categories: [.fast, .connection],
            complexity: "O(1)",
            summary: "Disables read queries for a connection to a cluster replica node"),
    ]
}

private let clusterHelp =
    """
    COUNTKEYSINSLOT <slot>
        Return the number of keys in <slot>.
    GETKEYSINSLOT <slot> <count>
        Return key names stored by current node in a slot.
    INFO
        Return information about the cluster.
    KEYSLOT <key>
        Return the hash slot for <key>.
    MYID
        Return the node id.
    NODES
        Return cluster configuration seen by node. Output format:
        <id> <ip:port> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...
    SLOTS
        Return information about slots range mappings. Each range is made of:
        start, end, master and replicas IP addresses, ports and ids
    SHARDS
        Return information about slot range mappings and the nodes associated with them.
    """

extension CommandID {
    public static let clusterSlots = CommandID(named: "cluster|slots")
    public static let clusterRegionSlots = CommandID(named: "cluster|regionslots")
    public static let clusterShards = CommandID(named: "cluster|shards")
    public static let clusterNodes = CommandID(named: "cluster|nodes")
    public static let clusterInfo = CommandID(named: "cluster|info")
    public static let clusterMyID = CommandID(named: "cluster|myid")
    public static let clusterKeySlot = CommandID(named: "cluster|keyslot")
    public static let clusterCountKeysInSlot = CommandID(named: "cluster|countkeysinslot")
    public static let clusterGetKeysInSlot = CommandID(named: "cluster|getkeysinslot")
    public static let clusterReplicas = CommandID(named: "cluster|replicas")
    public static let clusterSlaves = CommandID(named: "cluster|slaves")
    public static let clusterLinks = CommandID(named: "cluster|links")
    public static let clusterMyShardID = CommandID(named: "cluster|myshardid")
    public static let readOnly = CommandID(named: "readonly")
    public static let readWrite = CommandID(named: "readwrite")
}
