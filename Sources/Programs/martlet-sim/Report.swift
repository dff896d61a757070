internal import MartletBuild
internal import MartletEssentials
internal import MartletPlatform
internal import MartletSimulator

/// What the program says about runs.
enum Report {
    /// What broke, and how it came to that.
    static func text(of result: SimulationResult) -> String {
        var text = "seed \(result.seed): \(result.plan)\n"
        text += "commit \(Build.commit)\n"
        if !result.events.isEmpty { text += self.text(of: result.events, title: "last events") }
        if let history = result.history, !history.events.isEmpty {
            let title =
                history.keys.isEmpty
                ? "faults" : "history of " + history.keys.joined(separator: ", ")
            text += self.text(of: history.events, title: title)
        }
        for finding in result.findings {
            text += "BROKEN at \(finding.timeMs) ms, \(finding.checker): "
            text += Output.line(finding.text, lengthMax: .max) + "\n"
        }
        if result.findings.isEmpty { text += "every rule was kept\n" }
        let hash = String(result.fingerprint, radix: 16)
        return text + size(of: result) + "\(result.virtualMs) virtual ms, trace hash \(hash)\n"
    }

    static func size(of result: SimulationResult) -> String {
        "\(result.exercise.faults.total) faults and actions, \(result.operationCount) operations\n"
    }

    private static func text(of events: [TracedEvent], title: String) -> String {
        let rows = events.map {
            ["\($0.timeUs / 1000).\(padded($0.timeUs % 1000)) ms", $0.who, Output.line($0.what)]
        }
        return "\n\(title):\n" + Output.columns(rows, right: [0]) + "\n"
    }

    private static func padded(_ number: UInt64) -> String {
        String("000\(number)".suffix(3))
    }

    /// A summary of many runs, in columns.
    static func text(of totals: Soak.Totals, seconds: Double) -> String {
        var text = ""
        for (title, tally) in sections(totals) {
            text += "\n\(title):\n"
            let rows = tally.rows.sorted(by: <).map { ["  " + $0.name, Figures.grouped($0.count)] }
            text += Output.columns(rows, right: [1])
        }
        let unseen = (totals.exercise.checks.rows + totals.exercise.agreement.rows).count {
            $0.count == 0
        }
        if unseen > 0 { text += "\n\(unseen) checks and Raft cases above were never exercised\n" }
        text += self.text(of: totals.exercise.pairs)
        text += self.text(of: totals.exercise.coverage) + checkedShare(totals.exercise)
        let hours = Double(totals.virtualMs) / 3_600_000
        text += "\n\(Figures.grouped(totals.seeds)) seeds, "
        text += "\(Figures.decimal(hours, digits: 1)) virtual hours in "
        text += "\(Figures.decimal(seconds, digits: 1)) s, \(totals.failed.count) broken\n"
        return text
    }

    /// A short soak leaves hundreds of pairs out; the JSON summary names all.
    private static let pairsNamedMax = 40

    private static func text(of coverage: Coverage) -> String {
        let empty = coverage.emptyCells
        return "\n\(Figures.grouped(empty.count)) of \(Figures.grouped(Coverage.cells.count)) "
            + "cells of workload × mode × fault are empty\n"
            + (empty.count > pairsNamedMax ? "" : empty.map { "  \($0)\n" }.joined())
    }

    private static func text(of pairs: Pairs) -> String {
        let (all, never) = (pairs.all, pairs.neverExercised)
        var text = "\n\(Figures.grouped(never.count)) of \(Figures.grouped(all.count)) pairs of "
        text += "faults and actions were never exercised\n"
        if never.count <= pairsNamedMax {
            for pair in never { text += "  \(pair.first) + \(pair.second)\n" }
        }
        if never.isEmpty, let rarest = all.min(by: { $0.runs < $1.runs }) {
            text += "the rarest, in \(rarest.runs) runs: \(rarest.first) + \(rarest.second)\n"
        }
        return text
    }

    private static func checkedShare(_ exercise: Exercise) -> String {
        let (checked, all) = (exercise.fullyChecked.total, exercise.operations.total)
        guard all > 0 else { return "" }
        let percent = Figures.decimal(100 * Double(checked) / Double(all), digits: 1)
        return "\n\(Figures.grouped(checked)) of \(Figures.grouped(all)) acknowledged operations "
            + "(\(percent) %) got the full check of their mode\n"
    }

    static func json(
        of totals: Soak.Totals, firstSeed: UInt64, seconds: Double
    ) -> JSON {
        var members = [
            JSON.Member("firstSeed", .exact(firstSeed)),
            JSON.Member("seeds", .integer(totals.seeds)),
            JSON.Member("commit", .string(Build.commit)), JSON.Member("seconds", .number(seconds)),
            JSON.Member("virtualMs", .exact(totals.virtualMs)),
        ]
        for (title, tally) in sections(totals) {
            let rows = tally.rows.sorted(by: <).map {
                JSON.Member(JSONNames.of($0.name), .integer($0.count))
            }
            members.append(JSON.Member(JSONNames.of(title), .object(rows)))
        }
        members.append(JSON.Member("acknowledged", .integer(totals.exercise.acknowledged)))
        members.append(
            JSON.Member(
                "acknowledgedAndJudged", .integer(totals.exercise.acknowledgedAndJudged)))
        members += [
            JSON.Member("operationsTotal", .integer(totals.exercise.operations.total)),
            JSON.Member("fullyCheckedTotal", .integer(totals.exercise.fullyChecked.total)),
        ]
        let never = totals.exercise.pairs.neverExercised.map {
            JSON.array([.string(JSONNames.of($0.first)), .string(JSONNames.of($0.second))])
        }
        members.append(JSON.Member("pairs", .integer(totals.exercise.pairs.all.count)))
        members.append(JSON.Member("pairsNeverExercised", .array(never)))
        members.append(
            JSON.Member("emptyCells", .integer(totals.exercise.coverage.emptyCells.count)))
        let failed = totals.failed.map { result in
            JSON.object([
                JSON.Member("seed", .exact(result.seed)),
                JSON.Member(
                    "findings",
                    .array(
                        result.findings.map { finding in
                            JSON.object([
                                JSON.Member("checker", .string(JSONNames.of(finding.checker))),
                                JSON.Member("text", .string(finding.text)),
                                JSON.Member("virtualMs", .exact(finding.timeMs)),
                            ])
                        })),
            ])
        }
        members.append(JSON.Member("failed", .array(failed)))
        return .object(members)
    }

    private static func sections(_ totals: Soak.Totals) -> [(String, Tally)] {
        [
            ("faults", totals.exercise.faults), ("requests", totals.exercise.requests),
            ("engine", totals.exercise.engine), ("checks", totals.exercise.checks),
            ("judged", totals.exercise.judged), ("excuses", totals.exercise.excuses),
            ("Raft cases", totals.exercise.agreement),
            ("runs with", totals.exercise.pairs.happened),
            ("operations", totals.exercise.operations),
            ("fully checked", totals.exercise.fullyChecked),
        ]
    }
}
