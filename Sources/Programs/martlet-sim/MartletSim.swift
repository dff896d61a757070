internal import Glibc
internal import MartletBuild
internal import MartletEssentials
internal import MartletPlatform
internal import MartletSimulator

/// Runs clusters in virtual time, from seeds.
@main struct MartletSim {
    static func main() {
        CommandLineTool.main("martlet-sim") { arguments throws(Failure) in try run(arguments) }
    }

    private static func run(_ arguments: [String]) throws(Failure) -> ExitStatus {
        if arguments.first == "detector" {
            let command = try DetectorCommand(arguments.dropFirst())
            command.run()
            return .done
        }
        if arguments.first == "healing" {
            let command = try HealingCommand(arguments.dropFirst())
            try command.run()
            return .done
        }
        if arguments.first == "moves" {
            try MovesCommand(arguments.dropFirst()).run()
            return .done
        }
        if arguments.first == "regions" {
            try RegionsCommand(arguments.dropFirst()).run()
            return .done
        }
        let options = try Options(arguments)
        if options.wantsHelp || options.wantsVersion {
            let version = Build.versionLine(of: "martlet-sim")
            Output.write(options.wantsHelp ? Options.help : version)
            return .done
        }
        if let seed = options.seed { return try runOne(seed, options) }
        if options.wantsBugs {
            let hunt = try BugHunt(options)
            return try hunt.run(options) ? .done : .failed
        }
        return try soak(options)
    }

    private static func runOne(_ seed: UInt64, _ options: Options) throws(Failure) -> ExitStatus {
        let bug = try options.bug.map { name throws(Failure) in
            try BugHunt.bug(named: name, options)
        }
        var result = try simulate(
            seed, options, with: bug, eventsMax: options.wantsTrace ? options.events : 0)
        if !result.findings.isEmpty, !options.wantsTrace, !options.shrinks, needsEvents(result) {
            // The same run again, this time with its events.
            result = try simulate(seed, options, with: bug, eventsMax: options.events)
        }
        if options.wantsJSON {
            var totals = Soak.Totals()
            totals.add(result)
            let json = Report.json(of: totals, firstSeed: seed, seconds: 0)
            Output.write(json.text + "\n")
        } else {
            Output.write(Report.text(of: result))
        }
        return result.findings.isEmpty ? .done : .failed
    }

    /// The last events say nothing about a key that a final check has faulted.
    private static func needsEvents(_ result: SimulationResult) -> Bool {
        !result.hasRecovered || result.history?.keys.isEmpty != false
    }

    private static func simulate(
        _ seed: UInt64, _ options: Options, with bug: BugSearch? = nil, eventsMax: Int = 0
    ) throws(Failure) -> SimulationResult {
        do {
            let spec = bug?.spec ?? options.spec
            guard options.shrinks else { return try spec.run(seed, eventsMax: eventsMax) }
            return try Shrinker.shrink(seed, spec, eventsMax: eventsMax) {
                Output.complain(
                    $0.findings.isEmpty
                        ? "nothing to shrink\n" : "fails with " + Report.size(of: $0))
            }
        } catch {
            throw .failed("seed \(seed): \(error)")
        }
    }

    private static func soak(_ options: Options) throws(Failure) -> ExitStatus {
        var random = SeededRandom.fromSystem()
        // Short enough to be typed.
        let firstSeed = options.firstSeed ?? random.next() >> 32
        let startNs = SystemClock.monotonicNs()
        if !options.wantsJSON {
            Output.write("first seed \(firstSeed), commit \(Build.commit)\n")
        }
        var progress = Progress(seeds: options.seeds)
        let totals = Soak(options, firstSeed: firstSeed).run(jobs: options.jobs) {
            progress.tick($0)
        }
        progress.end()
        let seconds = Double(SystemClock.monotonicNs() - startNs) / 1e9
        if let trouble = totals.troubles.first { throw .failed(trouble) }
        if options.wantsJSON {
            let json = Report.json(of: totals, firstSeed: firstSeed, seconds: seconds)
            Output.write(json.text + "\n")
        } else {
            Output.write(Report.text(of: totals, seconds: seconds))
            try show(totals.failed, options)
        }
        let lacksPairs = options.wantsAllPairs && !totals.exercise.pairs.neverExercised.isEmpty
        return totals.failed.isEmpty && !lacksPairs ? .done : .failed
    }

    /// Shows the first failing seed with its events, and names the others.
    private static func show(
        _ failed: [SimulationResult], _ options: Options
    ) throws(Failure) {
        guard let first = failed.min(by: { $0.virtualMs < $1.virtualMs }) else { return }
        for result in failed where result.seed != first.seed {
            for finding in result.findings.prefix(1) {
                Output.write("seed \(result.seed): \(finding.checker): \(finding.text)\n")
            }
        }
        let result =
            needsEvents(first)
            ? try simulate(first.seed, options, eventsMax: options.events) : first
        Output.write("\n" + Report.text(of: result))
        let command = (["martlet-sim --seed \(first.seed)"] + options.replayFlags).joined(
            separator: " ")
        Output.write("again: \(command)\nsmaller: \(command) --shrink\n")
    }
}
