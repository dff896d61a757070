internal import MartletEssentials
internal import MartletInjection
internal import MartletPlatform
internal import MartletSimulator
internal import Synchronization

/// Lets the engine make each of the deliberate bugs, and sees that a checker finds it.
struct BugHunt: Sendable {
    /// How one bug fared.
    private enum Outcome: Sendable {
        case caught(BugSearch.Catch)
        case missed
        case trouble(String)
    }

    private let bugs: [BugSearch]
    private let firstSeed: UInt64
    private let kind: RunKind?
    private let recordPath: String?
    private let recorded: SeedRecord

    init(_ options: Options) throws(Failure) {
        try Self.checkBuild()
        let names = options.bug.map { [$0] } ?? BugSearch.all.map(\.name)
        bugs = try names.map { name throws(Failure) in try Self.bug(named: name, options) }
        firstSeed = options.firstSeed ?? 1
        kind = options.kind
        recordPath = options.recordPath
        var record = try recordPath.map(SeedRecord.read) ?? SeedRecord()
        record.seeds = record.seeds.filter { entry in
            BugSearch.all.contains { $0.name == entry.key }
        }
        recorded = record
    }

    private static func checkBuild() throws(Failure) {
        guard !canInjectBugs else { return }
        throw .usage(
            "this build has no injected bugs; run tools/soak bugs, or build with "
                + "tools/build --profile soak martlet-sim")
    }

    static func bug(named name: String, _ options: Options) throws(Failure) -> BugSearch {
        try checkBuild()
        guard let bug = BugSearch.all.first(where: { $0.name == name }) else {
            let names = BugSearch.all.map(\.name).sorted().joined(separator: ", ")
            throw .usage("there is no such bug; there are \(names)")
        }
        return options.unguidedSeeds.map { bug.unguided(options.spec, seedsMax: $0) } ?? bug
    }

    /// Hunts for some at once, and prints what was found; returns whether all were.
    func run(_ options: Options) throws(Failure) -> Bool {
        let outcomes = hunt(jobs: options.jobs)
        for case .trouble(let text) in outcomes { throw .failed(text) }
        Output.write(options.wantsJSON ? json(outcomes).text + "\n" : text(outcomes))
        if !options.wantsJSON {
            let words = ["martlet-sim --bug BUG --seed SEED"] + options.replayFlags
            Output.complain("again: \(words.joined(separator: " "))\n")
        }
        return outcomes.allSatisfy { if case .caught = $0 { true } else { false } }
    }

    private func hunt(jobs: Int) -> [Outcome] {
        let outcomes = Outcomes(count: bugs.count, record: recorded)
        let pool = WorkerPool(name: "sim", threads: jobs, queueMax: bugs.count)
        // The rarest first, so that no thread is left alone with one at the end.
        for (index, bug) in bugs.enumerated().sorted(by: { $0.1.seedsMax > $1.1.seedsMax }) {
            _ = pool.submit {
                let outcome = outcome(of: bug, outcomes)
                let count = outcomes.set(index, outcome)
                Output.complain("\(count) of \(bugs.count): \(progress(of: bug, outcome))\n")
            }
        }
        pool.shutdown()
        return outcomes.all
    }

    /// What the threads have found so far.
    private final class Outcomes: Sendable {
        private let found: Mutex<[Outcome?]>
        private let record: Mutex<SeedRecord>

        init(count: Int, record: SeedRecord) {
            found = Mutex([Outcome?](repeating: nil, count: count))
            self.record = Mutex(record)
        }

        /// Writes the file at once, so that an interrupted search keeps what it has found.
        func save(_ seed: UInt64, of bug: BugSearch, to path: String) throws {
            try record.withLock {
                $0.seeds[bug.name] = seed
                try $0.write(to: path)
            }
        }

        /// Returns how many there are now.
        func set(_ index: Int, _ outcome: Outcome) -> Int {
            found.withLock {
                $0[index] = outcome
                return $0.count { $0 != nil }
            }
        }

        var all: [Outcome] { found.withLock { $0.map { $0 ?? .missed } } }
    }

    private func outcome(of bug: BugSearch, _ outcomes: Outcomes) -> Outcome {
        do {
            let caught = try bug.run(
                firstSeed: firstSeed, in: kind, tryingFirst: recorded.seeds[bug.name])
            guard let caught else { return .missed }
            if let recordPath { try outcomes.save(caught.seed, of: bug, to: recordPath) }
            return .caught(caught)
        } catch {
            return .trouble("bug \(bug.name): \(error)")
        }
    }

    // MARK: Telling

    private func progress(of bug: BugSearch, _ outcome: Outcome) -> String {
        switch outcome {
        case .caught(let caught): "\(bug.name) found, seeds: \(caught.seeds)"
        case .missed: "\(bug.name) NOT FOUND, seeds: \(bug.seedsMax)"
        case .trouble(let text): text
        }
    }

    private func text(_ outcomes: [Outcome]) -> String {
        var rows = [["bug", "what it does", "seeds", "seed", "found by"]]
        for (bug, outcome) in zip(bugs, outcomes) {
            switch outcome {
            case .caught(let caught):
                let checker = caught.finding.checker
                rows.append([bug.name, bug.summary, "\(caught.seeds)", "\(caught.seed)", checker])
            case .missed, .trouble:
                rows.append([bug.name, bug.summary, "\(bug.seedsMax)", "", "NOT FOUND"])
            }
        }
        let missed = rows.count { $0.last == "NOT FOUND" }
        return Output.columns(rows, right: [2, 3])
            + "\n\(bugs.count - missed) of \(bugs.count) injected bugs found\n"
    }

    private func json(_ outcomes: [Outcome]) -> JSON {
        .array(
            zip(bugs, outcomes).map { bug, outcome in
                var members = [
                    JSON.Member("bug", .string(bug.name)),
                    JSON.Member("summary", .string(bug.summary)),
                    JSON.Member("seedsMax", .integer(bug.seedsMax)),
                    JSON.Member("checkers", .array(bug.checkers.map { .string(JSONNames.of($0)) })),
                ]
                if case .caught(let caught) = outcome {
                    members += [
                        JSON.Member("seeds", .integer(caught.seeds)),
                        JSON.Member("seed", .exact(caught.seed)),
                        JSON.Member("checker", .string(JSONNames.of(caught.finding.checker))),
                        JSON.Member("text", .string(caught.finding.text)),
                    ]
                }
                return .object(members)
            })
    }
}
