internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let plan = Subcommand(
        name: "plan", synopsis: "plan",
        summary: "Show the rebalancing plan and its cost.",
        details: """
            Joins, decommissions, removals and changes of weight or zone form one plan, which gets a
            new number with each change. With 'rebalance auto' it starts after a short delay; with
            'rebalance manual' it stays staged until 'martletctl commit'.

            Prints the changes, the vnodes left to copy beside the minimum possible, and the
            partitions whose replicas will span fewer zones than they could. Bytes and times are
            estimated from the queried node's data, so query one that holds data.
            """,
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            return try invocation.show("/v1/plan", describe: TransferText.describe)
        },
        isLast: { TransferText.isLast($0) })

    static let commit = order(
        "commit", "Start the staged plan.",
        "Partitions start to move; 'martletctl transfers --watch' shows the progress.")

    static let pause = order(
        "pause", "Pause the running plan.",
        """
        Nothing more is copied until 'martletctl resume'. Partitions already in transit are still
        written on both replicas, and their tombstones are not purged.
        """)

    static let resume = order(
        "resume", "Resume the paused plan.",
        "Copying continues where it stopped, and includes the changes made during the pause.")

    static let abort = order(
        "abort", "Cancel the plan and revert its changes.",
        """
        Restores the membership from before the plan: decommissions are canceled, weights and zones
        are reverted, and nodes that joined leave the cluster and exit. Forgotten members stay
        removed. Partitions move back while clients are served; no data is lost.

        It does not wait for members that are down: partitions that are moving return to a single
        set of replicas within seconds. Partitions that had finished moving go back when all their
        replicas are up, or the missing one is forgotten.
        """)

    private static func order(_ name: String, _ summary: String, _ details: String) -> Subcommand {
        Subcommand(
            name: name, synopsis: "\(name) [PLAN]", summary: summary,
            details: """
                \(details)

                Given the number that 'martletctl plan' showed, the command fails if the plan has
                changed since.
                """,
            run: { invocation throws(Failure) in
                let words = try invocation.words(0...1)
                for word in words where UInt64(word) == nil {
                    throw .usage("the plan must be a number, not '\(word)'")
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
        let name = plan["aborted"]?.bool ?? false ? "The rollback of plan" : "Plan"
        let obstacle = plan["obstacle"]?.string.map { ": " + $0 } ?? ""
        var lines = ["\(name) \(number) is \(state)\(obstacle)"]
        lines += (plan["changes"]?.elements ?? []).map { "- " + ($0.string ?? "") }
        lines.append(progress(plan))
        if let least = plan["moves_least"]?.integer {
            var parts = ["Minimum to copy: " + Figures.plural(least, "vnode")]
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
        guard all > 0 else { return "Nothing to copy" }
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
            parts.append(Figures.span(seconds: seconds) + " remaining")
        }
        return parts.joined(separator: ", ")
    }
}
