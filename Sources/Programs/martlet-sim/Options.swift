internal import MartletPlatform
internal import MartletSimulator

/// What the program does, as the command line says it.
struct Options: Sendable, Equatable {
    static let seedsDefault = 100

    /// Seeds to run, counted from `firstSeed`; nil where `seconds` says how long.
    var seeds: Int? = seedsDefault
    /// Run fresh seeds until so much time has passed.
    var seconds: Int?
    /// Run only seeds of this kind.
    var kind: RunKind?
    /// Nil: drawn from the system.
    var firstSeed: UInt64?
    /// Run this one, and show how it went.
    var seed: UInt64?
    var jobs = HostFacts.processorCount
    /// How many of a run's last events to print.
    var events = 60
    var wantsTrace = false
    var shrinks = false
    var isLong = false

    var wantsJSON = false
    var wantsBugs = false
    /// Whether a pair of faults and actions that no run exercised is a failure.
    var wantsAllPairs = false
    /// The flag that limits the runs to some workloads.
    var emphasis: String?
    /// The one deliberate bug to hunt for.
    var bug: String?
    /// The file with the seeds that last found each bug.
    var recordPath: String?
    /// How many ordinary runs may search for each bug; nil for runs that are tailored to it.
    var unguidedSeeds: Int?
    var wantsHelp = false
    var wantsVersion = false

    static let help = """
        Usage: martlet-sim [OPTION]...
               martlet-sim detector [--nodes N,...] [--loss PERCENT] [--json]
               martlet-sim healing [--nodes N,...] [--partitions Q,...] [--json]
               martlet-sim moves [--nodes N] [--partitions Q] [--json]
               martlet-sim regions [--regions R,...] [--nodes N,...] [--partitions Q,...] [--json]

        Runs whole clusters of Martlet's engine in one process, in virtual time, with faults
        injected into networks, disks, clocks and processes. Each run is drawn from one seed,
        with a random subset of all faults and operator actions, and the same seed always gives the
        same run. The summary lists what was exercised, and the pairs that never occurred.

          --seeds N         run N seeds (default \(seedsDefault))
          --seconds S       run seeds for S seconds instead
          --first-seed S    begin with seed S (default: random, and printed)
          --kind KIND       only seeds of one kind, by what they are sure to have: data, moves
                            (members join, leave and are lost), pipelines (clients that send
                            hundreds of commands at once), flushes (and scans), agreement (who
                            leads and votes, without data), restores (agreement, with disks
                            restored or copied); with --bug: look for it in these
          --races           only race and block clients, and check that the histories are
                            linearizable and that waiters are served
          --stalls          only contend for one ordered key, while nodes stall
          --linearizable    only use linearizable keys under faults, and check that the
                            histories are strictly serializable
          --queries         only run cluster-wide jobs under faults, and check their results
          --indexes         only run queries of secondary indexes under faults, and check them
          --rounds          only delay, pause and cut at the steps of rounds on ordered keys
          --atomicity       only run transactions on strict keys under faults
          --regions         give every run two or three regions, and a WAN between them
          --long            make every run long: up to nine nodes, and many kinds of clients at once
          --all-pairs       fail if two kinds of faults or actions never met in a run (takes
                            thousands of seeds)
          --seed N          run seed N alone; if a rule is broken, print its last events and the
                            history of the key concerned
          --shrink          with --seed: show a run with fewer faults and operations that breaks the
                            same rule (tries up to \(Shrinker.runsMax) runs)
          --trace           with --seed: print the last events in any case
          --events N        how many events to print (default 60)
          --jobs J          run J seeds at once (default: one per CPU)
          --bugs            inject each known bug in turn, and check that it is found
          --bug NAME        the same with one of them; with --seed: run that seed with it
          --record FILE     with --bugs or --bug: first try the seed that FILE lists for each bug,
                            and write the seeds that found the bugs to FILE
          --unguided N      with --bugs or --bug: search in N ordinary runs for each bug, instead of
                            in runs that are tailored to it
          --json            print the summary as JSON
          --help, -h        print this
          --version         print the version

        'detector' measures the failure detector's traffic and detection time, for each
        number of nodes (default 5,20,50,100; 500 take a minute) and share of lost messages (default
        0, then 10).

        'healing' measures anti-entropy's traffic, and the time to repair a key that only one
        replica has, for each number of nodes (default 5,50,200; 1000 take
        minutes) and of partitions (default 1024).

        'moves' measures rebalancing plans (default: 1000 nodes, 16384 partitions): planning time,
        vnodes moved and bytes written to the Raft log. No data is copied: a node is assumed to
        receive one vnode per second.

        'regions' measures the traffic between regions when idle and per write, and the time to
        converge after a cut (default: 5 regions of 50 nodes and 1024 partitions, which take
        minutes).

        Exit status: 0 no checker failed (or, with --bugs, every bug was found), 1 otherwise,
        2 wrong usage.

        """

    /// Reads the command line, without the program's name.
    init(_ arguments: [String]) throws(Failure) {
        var rest = arguments[...]
        var given: Set<String> = []
        while let argument = rest.popFirst() {
            let parts = argument.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = String(parts[0])
            given.insert(name)
            if try takeFlag(name) {
                guard parts.count == 1 else { throw .usage("'\(name)' takes no value") }
                continue
            }
            guard Self.valued.contains(name) else { throw .usage("unknown option '\(argument)'") }
            guard let value = parts.count == 2 ? String(parts[1]) : rest.popFirst() else {
                throw .usage("'\(name)' needs a value")
            }
            try set(name, value)
        }
        try check(given)
    }

    private static let valued = [
        "--seeds", "--seconds", "--kind", "--first-seed", "--seed", "--events", "--jobs", "--bug",
        "--record", "--unguided",
    ]

    private mutating func takeFlag(_ name: String) throws(Failure) -> Bool {
        switch name {
        case "--trace": wantsTrace = true
        case "--shrink": shrinks = true
        case "--long": isLong = true

        case "--json": wantsJSON = true
        case "--bugs": wantsBugs = true
        case _ where Self.emphases.contains(name): emphasis = name
        case "--all-pairs": wantsAllPairs = true
        case "--help", "-h": wantsHelp = true
        case "--version": wantsVersion = true
        default: return false
        }
        return true
    }

    private mutating func set(_ name: String, _ value: String) throws(Failure) {
        switch name {
        case "--seeds": seeds = try Self.number(name, value, 1...10_000_000)
        case "--seconds":
            seconds = try Self.number(name, value, 1...1_000_000)
            seeds = nil
        case "--kind":
            kind = RunKind(rawValue: value)
            guard kind != nil else {
                let names = RunKind.allCases.map(\.rawValue).joined(separator: " or ")
                throw .usage("'--kind' is \(names)")
            }
        case "--first-seed": firstSeed = try Self.seed(name, value)
        case "--seed": seed = try Self.seed(name, value)
        case "--bug":
            bug = value
            wantsBugs = true
        case "--unguided": unguidedSeeds = try Self.number(name, value, 1...10_000_000)
        case "--record": recordPath = value
        case "--events": events = try Self.number(name, value, 1...1_000_000)
        default: jobs = try Self.number(name, value, 1...1024)
        }
    }

    private func check(_ given: Set<String>) throws(Failure) {
        for (one, other) in [
            ("--seeds", "--seconds"), ("--seed", "--seeds"), ("--seed", "--seconds"),
            ("--seed", "--first-seed"), ("--seed", "--bugs"), ("--bugs", "--seeds"),
            ("--bugs", "--seconds"), ("--bug", "--bugs"),
            ("--bug", "--seeds"), ("--bug", "--seconds"), ("--kind", "--seed"),
            ("--all-pairs", "--seed"), ("--all-pairs", "--bugs"), ("--all-pairs", "--bug"),
            ("--record", "--seed"), ("--record", "--kind"), ("--unguided", "--record"),

        ] + emphasisConflicts where given.contains(one) && given.contains(other) {
            throw .usage("'\(one)' and '\(other)' exclude each other")
        }
        for name in ["--record", "--unguided"] where given.contains(name) && !wantsBugs {
            throw .usage("'\(name)' needs '--bugs' or '--bug'")
        }
        if shrinks, seed == nil { throw .usage("'--shrink' needs '--seed'") }
        if wantsTrace, seed == nil { throw .usage("'--trace' needs '--seed'") }
    }

    private static func number(
        _ name: String, _ text: String, _ range: ClosedRange<Int>
    ) throws(Failure) -> Int {
        guard let number = Int(text), range.contains(number) else {
            throw .usage("'\(name)' is a number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    private static func seed(_ name: String, _ text: String) throws(Failure) -> UInt64 {
        guard let number = UInt64(text) else {
            throw .usage("'\(name)' is a number from 0 to \(UInt64.max)")
        }
        return number
    }
}

extension Options {
    private static let emphases = RunSpec.Emphasis.allCases.map { "--" + $0.rawValue }

    private var emphasisConflicts: [(String, String)] {
        guard let emphasis else { return [] }
        return (Self.emphases + ["--bugs", "--bug", "--all-pairs"]).filter { $0 != emphasis }.map {
            (emphasis, $0)
        }
    }

    /// Runs without an injected bug.
    var spec: RunSpec {
        RunSpec(
            emphasis.flatMap { .init(rawValue: String($0.dropFirst(2))) }, isLong: isLong)
    }

    /// The flags that a replay of one seed must repeat.
    var replayFlags: [String] {
        [
            emphasis, isLong ? "--long" : nil,
            unguidedSeeds.map { "--unguided \($0)" },
        ].compactMap(\.self)
    }
}
