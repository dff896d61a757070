internal import MartletEssentials
internal import MartletPlatform

extension Command {
    static let plan = Command(
        name: "plan", synopsis: "plan",
        summary: "What is to move, and what that costs.",
        details: """
            Members that join, leave, are removed, weighed or put into another zone make one plan,
            which gets a new number with each change. With 'rebalance auto' it begins by itself
            after a moment; with 'rebalance manual' it is staged until 'martletctl commit'.

            Prints the changes, the vnodes left to copy beside the fewest that would do, and
            the partitions whose replicas will be spread over the zones worse than they could be.
            Bytes and times are estimates by what the asked node stores: ask one that holds data.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/plan", describe: TransferText.describe)
        },
        isLast: { TransferText.isLast($0) })

    static let commit = order(
        "commit", "Begin the plan that is staged.",
        "Partitions begin to move: 'martletctl transfers --watch' shows how far they are.")

    static let pause = order(
        "pause", "Stop copying partitions for now.",
        """
        Nothing more is copied until 'martletctl resume'. Partitions that are on their way go on
        being written to at both ends, and their tombstones stay.
        """)

    static let resume = order(
        "resume", "Go on with the plan that is paused.",
        "Copying goes on where it was, and begins for the changes that have come meanwhile.")

    static let abort = order(
        "abort", "Take back the changes of the plan.",
        """
        Members become what they were before the plan: who was to leave stays, weights and zones
        are the former ones, and nodes that have joined leave again, and end. Who was removed stays
        so. What has moved moves back while clients go on; nothing is lost.

        It does not wait for members that are down: partitions that are moving return to a single
        set of replicas within seconds. Partitions that had finished moving go back when all their
        replicas are up, or the missing one is forgotten.
        """)

    private static func order(_ name: String, _ summary: String, _ details: String) -> Command {
        Command(
            name: name, synopsis: "\(name) [PLAN]", summary: summary,
            details: """
                \(details)

                With the number that 'martletctl plan' has shown, it is refused if somebody has
                changed the plan since.
                """,
            run: { invocation throws(Failure) in
                let words = try invocation.words(0...1)
                for word in words where UInt64(word) == nil {
                    throw .usage("a plan is named by its number, not by '\(word)'")
                }
                let body = JSON.object(words.map { JSON.Member("plan", .string($0)) })
                let answer = try invocation.client.send("POST", "/v1/" + name, body: body)
                return try invocation.show(answer, describe: TransferText.describe)
            })
    }
}

enum PlanText {
    private static let barWidth = 24

    /// Nil where there is no plan.
    static func describe(_ plan: JSON) -> String? {
        guard let state = plan["state"]?.string else { return nil }
        let number = plan["number"]?.integer ?? 0
        let name = plan["aborted"]?.bool ?? false ? "The way back from plan" : "Plan"
        let obstacle = plan["obstacle"]?.string.map { ": " + $0 } ?? ""
        var lines = ["\(name) \(number) is \(state)\(obstacle)"]
        lines += (plan["changes"]?.elements ?? []).map { "- " + ($0.string ?? "") }
        lines.append(progress(plan))
        if let least = plan["moves_least"]?.integer {
            var parts = ["The least possible: " + Figures.plural(least, "vnode")]
            if let bytes = plan["bytes_least"]?.number {
                parts.append("about " + Figures.bytes(bytes))
            }
            if let seconds = plan["seconds_least"]?.integer {
                parts.append(Figures.span(seconds: seconds) + " at full speed")
            }
            lines.append(parts.joined(separator: ", "))
            lines.append("Zone violations afterwards: \(plan["zone_violations"]?.integer ?? 0)")
        }
        return lines.map { Table.printable($0) + "\n" }.joined()
    }

    private static func progress(_ plan: JSON) -> String {
        let all = max(0, plan["moves"]?.integer ?? 0)
        let left = min(all, max(0, plan["moves_left"]?.integer ?? 0))
        guard all > 0 else { return "Nothing has to be copied" }
        let done = Double(all - left) / Double(all)
        let filled = Int(done * Double(barWidth))
        let bar =
            String(repeating: "#", count: filled) + String(repeating: ".", count: barWidth - filled)
        var parts = [
            "[\(bar)] \(Int(done * 100)) %", "\(Figures.plural(left, "vnode")) left to copy",
        ]
        if let bytes = plan["bytes_left"]?.number { parts.append("about " + Figures.bytes(bytes)) }
        if let rate = plan["bytes_per_second"]?.number { parts.append(Figures.bytes(rate) + "/s") }
        if let seconds = plan["seconds_left"]?.integer {
            parts.append(Figures.span(seconds: seconds) + " to go")
        }
        return parts.joined(separator: ", ")
    }
}
