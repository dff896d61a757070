internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let region = Subcommand(
        name: "region", synopsis: "region list|add|remove|...",
        summary: "Show, add and remove regions.",
        details: """
            region list                           Prints each region's state, lag and traffic.
            region add [--plan] NAME [--scope S]  Gives the region n replicas of every key.
            region remove [--plan] NAME           Drops its replicas; then its members exit.
            region forget [--plan] NAME           Removes a region that is permanently lost.
            region rename NAME NEW                Renames a region. No data moves.
            region scope local|global             Sets the default scope.

            Start a new region's nodes with '--region NAME --join PEER', and then add it. The second
            region needs --scope, the scope of all keys whose keyspace sets none. With local, a
            command waits only for its own region, and concurrent writes of different regions merge.
            With global, quorums and locks span all regions. See also 'martletctl help keyspace'.

            add and remove return once the change is planned; 'martletctl transfers --watch' shows
            the progress, and 'martletctl abort' reverts it. forget is 'martletctl forget' for all
            members of the region: the writes that it had not yet sent elsewhere are lost. With
            --plan, each only shows what would happen.

            In the list, 'lag' is the age of the oldest write that the region has yet to receive,
            and 'backlog' all such writes, once for each replica. 'in' and 'out' are its traffic with
            other regions. All four are measured by the members elsewhere.
            """,
        run: { invocation throws(Failure) in try RegionCommand(invocation).run() })
}

private struct RegionCommand {
    private static let usage = Failure.usage(
        "usage: martletctl region list | add [--plan] NAME [--scope local|global] | "
            + "remove [--plan] NAME | forget [--plan] NAME | rename NAME NEW | scope local|global")

    private let invocation: CommandInvocation
    private var words: [String] = []
    private var scope: String?

    init(_ invocation: CommandInvocation) throws(Failure) {
        self.invocation = invocation
        var rest = invocation.changeWords[...]
        while let word = rest.popFirst() {
            if word == "--scope" {
                guard let value = rest.popFirst() else { throw .usage("'--scope' needs a value") }
                scope = value
            } else if word.hasPrefix("--scope=") {
                scope = String(word.trimmingPrefix("--scope="))
            } else if word.hasPrefix("--") {
                throw .usage("unknown option '\(word)'")
            } else {
                words.append(word)
            }
        }
    }

    func run() throws(Failure) -> String {
        guard scope == nil || words.first == "add" else { throw Self.usage }
        let isDryRun = invocation.isDryRun
        switch (words.first, words.count) {
        case ("list", 1) where !isDryRun:
            return try invocation.show("/v1/regions", describe: RegionText.describe)
        case ("add", 2):
            return try invocation.change(
                "/v1/regions/add",
                body: ["region": .string(words[1]), "scope": scope.map(JSON.string) ?? .null],
                query: scope.map { ["add_region": words[1], "scope": $0] }
                    ?? ["add_region": words[1]])
        case ("remove", 2):
            return try invocation.change(
                "/v1/regions/remove", body: ["region": .string(words[1])],
                query: ["remove_region": words[1]])
        case ("forget", 2):
            return try RemovalText.run(
                "/v1/regions/forget", "Forgotten", invocation,
                query: "region=" + AdminClient.encoded(words[1]),
                body: ["region": .string(words[1])])
        case ("rename", 3) where !isDryRun:
            return try post("rename", ["region": .string(words[1]), "to": .string(words[2])])
        case ("scope", 2) where !isDryRun: return try post("scope", ["scope": .string(words[1])])
        default: throw Self.usage
        }
    }

    private func post(_ route: String, _ body: JSON) throws(Failure) -> String {
        let answer = try invocation.client.send("POST", "/v1/regions/" + route, body: body)
        return try invocation.show(answer, describe: RegionText.describe)
    }
}
