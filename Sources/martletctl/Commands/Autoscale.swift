internal import MartletEssentials
internal import MartletPlatform

extension Command {
    static let autoscale = Command(
        name: "autoscale", synopsis: "autoscale THRESHOLD ...",
        summary: "Have nodes come and go with the load.",
        details: """
            Runs beside the cluster until it is ended, reads the figures of all members now and
            then, and has one more come, or one go, by thresholds. Run one for a cluster.

              --nodes MIN-MAX        how many members there may be
              --command PROGRAM      starts nodes, and cleans up after them: see below
              --cpu PERCENT          of the CPUs available to them that all members use
              --disk PERCENT         of the room for data that is taken, where it is scarcest
              --p99 MS               within which 99 of 100 commands are answered
              --keys COUNT           that a member holds, replicas included, on average
              --requests COUNT       a second that a member serves, as a replica too, on average
              --weigh                weights follow how busy processors are, and how full disks
              --period SECONDS       between two readings: 30
              --rest SECONDS         without a change after the last one, or a node's start: 300
              --patience SECONDS     for PROGRAM, and for a new node to join: 600
              --dry-run              say what would be done, and do nothing
              --once                 end when there is nothing to do, for cron and scripts

            A node is added when a threshold is passed in 3 readings in a row, or where there are
            fewer than MIN. One leaves when in 10 readings in a row all figures would have stayed
            below three quarters of their thresholds without it (p99: half), and keys keep their n
            replicas. Nothing changes while partitions move, a member is away, or nobody leads.

            PROGRAM is called as

              PROGRAM add PEER...        start a node, with '--join' for each PEER, and return
              PROGRAM remove PEER ID     the node with this peer address has left, and ends

            MARTLET_ZONE is the zone that has least when one is added. 'remove' is called for those,
            too, who were told to go by 'martletctl leave'. What PROGRAM says goes to the standard
            error. Each decision is a line with the figures behind it, with --json an object.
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
                "by what? Give '--cpu', '--disk', '--p99', '--keys', '--requests' or '--weigh'")
        }
        guard scales == (nodes != nil) else {
            throw .usage("thresholds and '--nodes MIN-MAX' need each other")
        }
        guard !scales || plan.isDry || !plan.program.isEmpty else {
            throw .usage("'--command PROGRAM' is needed to start nodes")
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
            throw .usage("'\(word)' is a number above 0, not '\(text)'")
        }
        return number
    }

    private static func range(
        of word: String, _ words: inout ArraySlice<String>
    ) throws(Failure) -> ClosedRange<Int> {
        let text = try value(of: word, &words)
        let ends = text.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) }
        guard ends.count == 2, let least = ends[0], let most = ends[1], 1 <= least, least <= most
        else { throw .usage("'\(word)' is such as 3-5, not '\(text)'") }
        return least...most
    }
}
