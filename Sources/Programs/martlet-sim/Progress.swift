internal import MartletEssentials
internal import MartletPlatform
internal import MartletSimulator

/// Tells how a soak goes, on the standard error: one line that changes on a terminal, else a line
/// every ten seconds.
struct Progress {
    let seeds: Int?
    private let startNs = SystemClock.monotonicNs()
    private var saidNs: UInt64 = 0
    private var hasLine = false
    /// Runs that broke a rule and were told of.
    private var toldCount = 0

    init(seeds: Int?) { self.seeds = seeds }

    mutating func tick(_ totals: Soak.Totals) {
        for result in totals.failed[toldCount...] {
            let finding = result.findings.first.map { "\($0.checker): \($0.text)" } ?? ""
            end()
            Output.complain("seed \(result.seed) broke a rule: \(finding)\n")
        }
        toldCount = totals.failed.count
        let nowNs = SystemClock.monotonicNs()
        let sinceNs = nowNs - max(saidNs, startNs)
        guard sinceNs >= (Output.isTerminal ? 200_000_000 : 10_000_000_000) else { return }
        saidNs = nowNs
        let seconds = Double(nowNs - startNs) / 1e9
        var line = Figures.grouped(totals.seeds)
        if let seeds { line += " of \(Figures.grouped(seeds))" }
        let rate = Figures.decimal(Double(totals.seeds) / seconds, digits: 1)
        line += " seeds, \(rate) a second"
        if !totals.failed.isEmpty { line += ", \(totals.failed.count) BROKEN" }
        Output.complain(Output.isTerminal ? "\r\u{1B}[K" + line : line + "\n")
        hasLine = true
    }

    func end() {
        if hasLine, Output.isTerminal { Output.complain("\r\u{1B}[K") }
    }
}
