internal import MartletEssentials
internal import MartletPlatform

extension Command {
    static let partitions = shape(
        "partitions", "Q", field: "partitions", "Double the number of partitions.",
        """
        Splits each partition into equal parts, so that there are Q: twice as many, or any greater
        power of two up to 16384. More partitions share the data out more evenly among many members,
        and move in smaller steps. Clients go on reading and writing, and nothing is copied for it;
        a few parts may be planned to move afterwards, where that is nearer to the members' weights.

        It takes effect at once, also during a plan and with 'rebalance manual', and cannot be taken
        back: partitions are never merged. The setting 'partitions' is for new clusters only.
        """)

    static let replicas = shape(
        "replicas", "N", field: "n", "Give keys more or fewer replicas.",
        """
        Plans that each key is held by N members, 1 to 9, unless its keyspace has an n of its own
        ('martletctl help keyspace'). Clients go on reading and writing.
        It returns once that is planned: 'martletctl transfers --watch' shows how far it is, and
        'martletctl abort' takes it back.

        QUORUM and ALL follow, partition by partition. Where r and w are set as numbers, in
        settings or keyspaces, raise them before, so that they add up to more than N. The setting
        'n' changes no running cluster, but bounds a node's own 'r' and 'w': set it to N, too.
        """)

    private static func shape(
        _ name: String, _ argument: String, field: String, _ summary: String, _ details: String
    ) -> Command {
        Command(
            name: name, synopsis: "\(name) [--plan] \(argument)", summary: summary,
            details: details
                + "\nWith --plan, only shows what would move, and whether it would be refused.",
            run: { invocation throws(Failure) in
                let word = try invocation.changeWords(1)[0]
                guard let number = Int(word) else {
                    throw .usage("\(argument) is a number, not '\(word)'")
                }
                let body = JSON.object([JSON.Member(field, .integer(number))])
                return try invocation.change("/v1/" + name, body: body, query: [name: word])
            })
    }
}
