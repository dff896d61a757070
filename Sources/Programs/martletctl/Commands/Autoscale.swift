internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let autoscale = Subcommand(
        name: "autoscale", synopsis: "autoscale THRESHOLD ...",
        summary: "Add and remove nodes as load changes.",
        details: """
            Runs until it is stopped, samples the metrics of all members, and adds or removes one
            node at a time by thresholds. Run one instance per cluster.

              --nodes MIN-MAX        allowed number of members
              --command PROGRAM      starts nodes and cleans up after them: see below
              --cpu PERCENT          CPU use of all members, of the CPUs available to them
              --disk PERCENT         disk use of the fullest member
              --p99 MS               99th percentile of command latency over all members
              --keys COUNT           mean keys per member, including replicas
              --requests COUNT       mean requests per second per member, including replica requests
              --weigh                adjust weights to CPU and disk use
              --period SECONDS       sampling interval: 30
              --rest SECONDS         cooldown after a change or a node's start: 300
              --patience SECONDS     timeout for PROGRAM, and for a new node to join: 600
              --dry-run              print decisions without acting on them
              --once                 exit when there is nothing to do, for cron and scripts

            A node is added when a threshold is exceeded in 3 consecutive samples, or when there are
            fewer than MIN. One is removed when, in 10 consecutive samples, every metric would have
            stayed below three quarters of its threshold without it (p99: half), and keys keep their
            n replicas. Nothing changes while partitions move, a member is unreachable, or there is
            no leader.

            PROGRAM is called as

              PROGRAM add PEER...        start a node, with '--join' for each PEER, and return
              PROGRAM remove PEER ID     the node with this peer address has left and is exiting

            For 'add', MARTLET_ZONE names the smallest zone. 'remove' is also called for nodes
            decommissioned with 'martletctl leave'. PROGRAM's output goes to standard error. Each
            decision is printed as a line with its metrics, or with --json as an object.
            """,
        run: { invocation throws(Failure) in
            let plan = try AutoscaleWords(invocation).plan
            let wantsJSON = invocation.wantsJSON
            var autoscaler = Autoscaler(plan, invocation.client) { report in
                let json = report.json(
                    timeMs: SystemClock.wallMs(), isDry: plan.isDry, plan.rules.thresholds)
                CommandLineTool.write(
                    wantsJSON ? json.text + "\n" : report.line(stamp: SystemClock.stamp))
            }
            try autoscaler.run()
            return ""
        })
}

/// What stands behind `autoscale`.
struct AutoscaleWords {
    private(set) var plan = Autoscaler.Plan()

    init(_ invocation: CommandInvocation) throws(Failure) {
        var words = invocation.words[...]
        var nodes: ClosedRange<Int>?
        while let word = words.popFirst() {
            switch word {
            case "--weigh": plan.rules.weighs = true
            case "--dry-run": plan.isDry = true
            case "--once": plan.isOnce = true
            case "--command": plan.program = try Self.value(of: word, &words)
            case "--nodes": nodes = try Self.range(of: word, &words)
            case "--period": plan.periodSeconds = try Self.number(of: word, &words)
            case "--rest": plan.rules.restSeconds = try Self.number(of: word, &words)
            case "--patience": plan.rules.patienceSeconds = try Self.number(of: word, &words)
            default:
                guard let measure = Measure.allCases.first(where: { "--" + $0.rawValue == word })
                else { throw .usage("unknown argument '\(word)'") }
                plan.rules.thresholds[measure] = try Self.number(of: word, &words)
            }
        }
        let scales = !plan.rules.thresholds.isEmpty
        guard scales || plan.rules.weighs else {
            throw .usage(
                "specify '--cpu', '--disk', '--p99', '--keys', '--requests' or '--weigh'")
        }
        guard scales == (nodes != nil) else {
            throw .usage("thresholds and '--nodes MIN-MAX' must be given together")
        }
        guard !scales || plan.isDry || !plan.program.isEmpty else {
            throw .usage("'--command PROGRAM' is needed to start nodes")
        }
        guard scales || plan.program.isEmpty else {
            throw .usage("'--command' needs a threshold: '--weigh' alone starts no nodes")
        }
        plan.rules.nodes = nodes ?? plan.rules.nodes
    }

    private static func value(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> String {
        guard let value = words.popFirst() else { throw .usage("'\(word)' needs a value") }
        return value
    }

    static func number(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> Double {
        let text = try value(of: word, &words)
        // A year of seconds is as good as any; more would not fit the clock's nanoseconds.
        guard let number = Double(text), number > 0, number < 1e15 else {
            throw .usage("'\(word)' must be a positive number, not '\(text)'")
        }
        return number
    }

    private static func range(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> ClosedRange<Int> {
        let text = try value(of: word, &words)
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) }
        guard ends.count == 2, let least = ends[0], let most = ends[1], 1 <= least, least <= most
        else { throw .usage("'\(word)' must be a range such as 3-5, not '\(text)'") }
        return least...most
    }
}
