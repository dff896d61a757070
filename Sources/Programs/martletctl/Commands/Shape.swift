internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let partitions = shape(
        "partitions", "Q", field: "partitions", "Double the number of partitions.",
        """
        Splits each partition into equal parts, so that there are Q: any greater power of two up to
        16384. More partitions spread the data more evenly over many members, and move in smaller
        steps. The split copies nothing and clients are served throughout; afterwards a plan may
        move a few partitions to match the members' weights more closely.

        It takes effect at once, even during a plan or with 'rebalance manual', and cannot be
        undone. The setting 'partitions' applies only to new clusters.
        """)

    static let replicas = shape(
        "replicas", "N", field: "n", "Change the replication factor.",
        """
        Sets the replication factor to N, from 1 to 9, for all keys whose keyspace has no n of its
        own ('martletctl help keyspace'). Clients are served throughout. The command returns once
        the change is planned; 'martletctl transfers --watch' shows the progress, and 'martletctl
        abort' reverts it.

        QUORUM and ALL follow, partition by partition. If r and w are set as numbers, in settings or
        keyspaces, raise them first, so that their sum exceeds N. The setting 'n' does not change a
        running cluster, but it limits a node's own 'r' and 'w': set it to N as well.
        """)

    private static func shape(
        _ name: String, _ argument: String, field: String, _ summary: String, _ details: String
    ) -> Subcommand {
        Subcommand(
            name: name, synopsis: "\(name) [--plan] \(argument)", summary: summary,
            details: details
                + "\nWith --plan, only shows what would move, and whether it would be refused.",
            run: { invocation throws(Failure) in
                let word = try invocation.changeWords(1)[0]
                guard let number = Int(word) else {
                    throw .usage("\(argument) must be a number, not '\(word)'")
                }
                let body = JSON.object([JSON.Member(field, .integer(number))])
                return try invocation.change("/v1/" + name, body: body, query: [name: word])
            })
    }
}
