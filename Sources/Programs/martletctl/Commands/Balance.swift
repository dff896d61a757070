internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let balance = Subcommand(
        name: "balance", synopsis: "balance [--period SECONDS]",
        summary: "Show each member's load and suggest weights.",
        details: """
            Samples all members for SECONDS (default 10) and prints the bytes that each stores and
            the requests that it serves, including replica requests. Suggests weights that even out
            disk use or requests per CPU, whichever is higher on each member. It changes nothing:
            apply the weights with 'martletctl weigh'.

            Run it under typical load. Weights do not help with a single hot key, which only moves
            to another member.
            """,
        run: { invocation throws(Failure) in
            var words = try invocation.words(0...2)[...]
            var seconds = 10.0
            if let word = words.popFirst() {
                guard word == "--period" else { throw .usage("unknown argument '\(word)'") }
                seconds = try AutoscaleWords.number(of: word, &words)
            }
            let reading = try BalanceText.watch(invocation.client, forSeconds: seconds)
            return invocation.wantsJSON ? BalanceText.json(reading) : BalanceText.describe(reading)
        })
}

private enum BalanceText {
    static func watch(
        _ client: AdminClient, forSeconds seconds: Double
    ) throws(Failure) -> ClusterReading {
        var observer = ClusterObserver(client)
        func look(at seconds: Double) throws(Failure) -> ClusterReading {
            let reading = try observer.look(atSeconds: seconds)
            guard let obstacle = reading.obstacle else { return reading }
            throw .failed("cannot suggest weights now: \(obstacle.text)")
        }
        // Requests are the difference of two looks.
        _ = try look(at: 0)
        SystemClock.sleep(ms: UInt32(min(seconds * 1000, Double(UInt32.max))))
        return try look(at: seconds)
    }

    /// Scripted against: names may be added, never changed. What is unknown is null.
    ///
    ///     {"nodes": [{"number", "bytes", "disk_percent", "requests_per_second", "cpu_percent",
    ///                 "weight", "weight_suggested"}]}
    static func json(_ reading: ClusterReading) -> String {
        let nodes = zip(reading.members, WeightAdvice(reading).weights).map { member, weight in
            [
                "number": .integer(member.number),
                "bytes": member.dataBytes.flatMap(Int.init(exactly:)).map(JSON.integer) ?? .null,
                "disk_percent": member.diskPercent.map(JSON.number) ?? .null,
                "requests_per_second": member.requestsPerSecond.map(JSON.number) ?? .null,
                "cpu_percent": member.cpu.map(JSON.number) ?? .null,
                "weight": .integer(member.weight), "weight_suggested": .integer(weight),
            ] as JSON
        }
        return (["nodes": .array(nodes)] as JSON).text + "\n"
    }

    static func describe(_ reading: ClusterReading) -> String {
        var table = Table([
            ("node", .right), ("data", .right), ("disk", .right), ("requests", .right),
            ("cpu", .right), ("weight", .right), ("suggested", .right),
        ])
        var orders = ""
        for (member, weight) in zip(reading.members, WeightAdvice(reading).weights) {
            table.append([
                "\(member.number)", member.dataBytes.map { Figures.bytes($0) } ?? "",
                member.diskPercent.map(Measure.disk.text) ?? "",
                member.requestsPerSecond.map(Measure.requests.text) ?? "",
                member.cpu.map(Measure.cpu.text) ?? "", "\(member.weight)", "\(weight)",
            ])
            if weight != member.weight { orders += "martletctl weigh \(member.number) \(weight)\n" }
        }
        guard reading.members.count > reading.n else {
            return table.text + "\nEvery member stores all keys, so weights have no effect.\n"
        }
        return table.text + "\n" + (orders.isEmpty ? "No weight changes needed.\n" : orders)
    }
}
