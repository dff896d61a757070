internal import MartletEssentials

/// The problems and the events in a node's status.
enum HealthText {
    static func isCritical(_ status: JSON) -> Bool {
        status["problems"]?.elements.contains { $0["severity"] == "critical" } ?? false
    }

    static func problems(_ status: JSON) -> String {
        guard let problems = status["problems"] else {
            // Release 0.4.0 reports only what a plan is waiting for.
            return TransferText.describeWaits(status)
        }
        let titles = ["critical": "Critical", "warning": "Warning"]
        return problems.elements.map { problem in
            let title = titles[problem["severity"]?.string ?? ""] ?? "Note"
            return TransferText.advice(title, problem)
        }.joined()
    }

    static func events(_ status: JSON, last count: Int) -> String {
        let events = status["events"]?.elements ?? []
        guard !events.isEmpty else { return "" }
        let nowMs = status["node"]?["now_ms"]?.integer ?? 0
        let title = events.count > count ? "event (more with 'martletctl events')" : "event"
        var table = Table([("ago", .right), (title, .left)])
        for event in events.suffix(count) {
            let ageMs = nowMs - (event["at_ms"]?.integer ?? nowMs)
            table.append([Figures.span(seconds: ageMs / 1000), event["message"]?.string ?? ""])
        }
        return table.text
    }
}
