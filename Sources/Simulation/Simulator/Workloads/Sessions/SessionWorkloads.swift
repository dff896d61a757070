internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletSessions

/// What a seed draws for the clients of sessions.
struct SessionPlan {
    var features: [Feature]
    var modes: [ConsistencyMode]
    var clients: Int
    /// Whether no bound and no timeout is tight, so that the checkers can hold calls to time
    /// limits.
    var isRoomy = false
    /// Whether the ordered keys become linearizable and ordered again while the cluster is healthy.
    var changesModes = false
    /// Whether jobs read one replica.
    var hasFastJobs = false
    /// Whether the ordered keys have `atomicity=strict`.
    var isStrict = false
    var hasPipelines = true
    /// A block may run key by key without a majority, which excuses its keys. A script never does.
    var hasBlocks = true
    /// Whether a `ChangeConsumer` follows the keys, and whether its retention may be short.
    var followsChanges = false
    var mayTrimChanges = false

    init(_ random: inout SeededRandom) {
        features = Array(
            Feature.mains.shuffled(using: &random).prefix(Int.random(in: 2...6, using: &random)))
        modes = [.ordered] + [.available, .linearizable].filter { _ in !random.oneIn(4) }
        clients = Int.random(in: 3...6, using: &random)
    }
}

/// Clients that use transactions, scripts, blocking commands and all types through the nodes'
/// sessions, on keys of each consistency mode.
final class SessionWorkloads: Workload {
    /// How long a healthy cluster may take to change a mode, to end all calls, or to serve a key.
    private static let waitMsMax: UInt64 = 60_000

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let plan: SessionPlan
    private var random: SeededRandom
    private let clients: [SessionClient]
    private let readers: CommitReaders
    private let routines: [(feature: Feature, routine: any Routine)]
    /// Nil in runs that hold calls to time limits, and in half of the others.
    private let backups: ClusterBackups?
    var makesBackups = true
    private let consumer: ChangeConsumer?
    private(set) var groups: [KeyGroup] = []
    /// Few at a time, so that calls meet.
    private var current: [KeyGroup?] = [nil, nil]
    private var serial = 0
    private var checker: GroupChecker

    init(_ scene: Scene, _ plan: SessionPlan, _ checker: GroupChecker, seed: UInt64) {
        self.checker = checker
        (self.scene, self.plan, random) = (scene, plan, SeededRandom(seed: seed))
        backups = plan.isRoomy || seed % 2 == 0 ? nil : ClusterBackups(scene.cluster, seed: ~seed)
        consumer =
            plan.followsChanges
            ? ChangeConsumer(scene, seed: seed &* 7, mayTrim: plan.mayTrimChanges) : nil
        clients = (0..<plan.clients).map { _ in SessionClient(scene) }
        readers = CommitReaders(scene)
        let all: [(feature: Feature, routine: any Routine)] = [
            (.leases, Leases(scene)), (.waiters, Waiters(scene)),
            (.jobs, Queries(scene, isFast: plan.hasFastJobs)),
            (.caches, Caches(scene, modes: plan.modes)), (.fieldTTLs, FieldTTLs(scene)),
            (.channels, Channels(scene)), (.backlogs, Backlog(scene)), (.searches, Searches(scene)),
        ]
        routines = all.filter { plan.features.contains($0.feature) }
    }

    /// Creates a keyspace for each mode other than the nodes' own.
    func setUp() {
        for mode in plan.modes where mode != cluster.options.mode || plan.isStrict {
            let atomicity: Keyspace.AtomicitySetting? =
                plan.isStrict && mode == .ordered ? .strict : nil
            let prefix = Array(KeyGroup.prefix(of: mode).utf8)
            cluster.governance.propose(
                .setKeyspace(prefix: prefix, Quorums(), mode: .mode(mode), atomicity: atomicity),
                at: 1)
            let isReady = wait {
                cluster.shards.allSatisfy {
                    $0.topology.keyspaces[prefix] != nil && $0.topology.linearizable.change == nil
                }
            }
            if !isReady { scene.fail(.availability, "no keyspace becomes \(mode)") }
        }
        consumer?.setUp()

        for case (_, let caches as Caches) in routines
        where !wait(until: { caches.create(&random) }) {
            scene.fail(.availability, "no cache is created")
        }
    }

    func stepHealthy() { step(mayDisconnect: false) }

    func step(makesFaults: Bool) { step(mayDisconnect: true) }

    /// - Parameter mayDisconnect: whether clients may leave in the middle of a call.
    private func step(mayDisconnect: Bool) {
        var random = random
        defer { self.random = random }
        for (feature, routine) in routines {
            routine.step(nowNs: cluster.timeNs, &random) { addGroup(feature, &$0) }
        }
        if makesBackups { backups?.step() }
        consumer?.step()
        readers.step(groups)
        if plan.changesModes, !mayDisconnect, random.oneIn(40) { changeMode(&random) }
        for client in clients {
            if client.isBusy ? mayDisconnect && random.oneIn(150) : random.oneIn(12) {
                client.disconnect()
            }
            guard client.connect(&random), random.oneIn(plan.clients > 6 ? 2 : 3) else { continue }
            let place = Int.random(in: current.indices, using: &random)
            // The second changes often, so that each fault meets all workloads.
            if current[place].map({ $0.isFull || place > 0 && $0.calls.count >= 12 }) ?? true {
                let feature = plan.features.filter { !$0.requests.isEmpty }.randomElement(
                    using: &random)
                current[place] = feature.map { addGroup($0, &random) }
            }
            if let group = current[place] { call(group, by: client, &random) }
        }
    }

    /// Some calls follow the last reply at once, while other replicas are still catching up.
    private func call(_ group: KeyGroup, by client: SessionClient, _ random: inout SeededRandom) {
        if plan.hasPipelines, random.oneIn(6),
            case let calls = (0..<3).map({ _ in drawCall(in: group, &random) }),
            calls.allSatisfy(\.mayBePipelined)
        {
            return client.pipeline(calls, in: group)
        }
        let seed = random.next()
        client.make(drawCall(in: group, &random), in: group) { [unowned self, unowned client] in
            var random = SeededRandom(seed: seed)
            if random.oneIn(2), !group.isFull { call(group, by: client, &random) }
        }
    }

    private func changeMode(_ random: inout SeededRandom) {
        guard let node = cluster.members.filter(\.isRunning).randomElement(using: &random) else {
            return
        }
        let mode: ConsistencyMode = random.oneIn(2) ? .linearizable : .ordered
        let prefix = Array(KeyGroup.prefix(of: .ordered).utf8)
        cluster.governance.propose(
            .setKeyspace(prefix: prefix, Quorums(), mode: .mode(mode)), at: node.index)
    }

    private func addGroup(_ feature: Feature, _ random: inout SeededRandom) -> KeyGroup {
        let number = 1000 * groups.count + Int.random(in: 0..<1000, using: &random)
        let mode = random.pick(plan.modes)
        let group = KeyGroup(feature, mode, number: number, createdNs: cluster.timeNs)
        // Most races need two particular requests, so each group repeats a few far more than the
        // rest.
        let favorites = feature.requests.shuffled(using: &random).prefix(3)
        group.requests =
            feature.requests
            + repeatElement(favorites, count: Int.random(in: 0...12, using: &random)).joined()
        if !plan.hasBlocks { group.requests.removeAll { $0.hasPrefix("multi") } }
        groups.append(group)
        return group
    }

    private func drawCall(in group: KeyGroup, _ random: inout SeededRandom) -> Call {
        serial += 1
        let request = group.requests.randomElement(using: &random) ?? ""
        var commands = Text.commands(in: request)
        let form = Call.Form(rawValue: commands[0][0])
        if form != nil { commands[0].removeFirst() }
        let names = ["A", "B", "C", "X", "Y", "Z", "#", "%", "?", "T"]
        let lifeMs = group.mode == .linearizable ? KeyGroup.shortLifeMs : "900000000000"
        let values =
            group.keys.shuffled(using: &random) + group.keys
            + [
                "v\(serial)", "\(serial * 1009)", "\(Int.random(in: 1...3, using: &random))",
                lifeMs,
            ]
        return Call(
            form ?? .plain,
            commands.map {
                $0.map { word in names.firstIndex(of: word).map { values[$0] } ?? word }
            },
            token: request.contains("#") ? "v\(serial)" : nil, startNs: cluster.timeNs)
    }

    /// After the faults: every call ends, and every transaction is finished or aborted.
    func finish() {
        let isIdle = wait {
            for (_, routine) in routines { routine.finish(&random) }
            return !clients.contains(where: \.isBusy) && !readers.isBusy
                && !routines.contains(where: \.routine.isBusy)
        }
        guard isIdle else {
            return scene.fail(.allAnswered, "a session's call has not ended")
        }
        let isRecovered = wait {
            !cluster.hasTransactions
                && cluster.members.compactMap(\.process).allSatisfy { process in
                    process.shards.allSatisfy { $0.plane.logStatistics.locks == 0 }
                }
        }
        if !isRecovered { scene.fail(.comesToRest, "a transaction is not recovered") }
    }

    /// Reads every key, once the replicas are equal.
    func readAll() {
        for (feature, routine) in routines where !wait(until: { routine.isServed(&random) }) {
            scene.fail(.availability, "\(feature.rawValue) are not served")
        }
        for group in groups where group.feature != .jobs && group.feature != .searches {
            let hasOneKey = group.feature.requests.isEmpty && group.feature != .caches
            for key in group.keys.prefix(hasOneKey ? 1 : .max) {
                var call: Call?
                let isServed = wait(stepMs: 5) {
                    if call?.isAcknowledged == true { return true }
                    guard clients[0].connect(&random) else { return false }
                    if call != nil { cluster.wait(ms: 200) }
                    let read = Call(.plain, [group.feature.read(key)], startNs: cluster.timeNs)
                    read.isFinal = true
                    clients[0].make(read, in: group)
                    call = read
                    return false
                }
                guard isServed, let reply = call?.end?.reply else {
                    let last = group.calls.last { $0.end != nil }
                    return scene.fail(
                        .availability, "\(key) is not served: \(last?.text ?? "")")
                }
                group.contents.append(reply.strings)
            }
        }
        consumer?.check(groups.filter { $0.feature != .searches })
    }

    func check() {
        for group in groups { checker.check(group, backups: backups?.all ?? []) }
        for (_, routine) in routines { routine.check(with: &checker) }
        if let consumer { checker.cases.add(Rule.changesReported.rawValue, consumer.comparedCount) }
    }

    private func wait(stepMs: UInt64 = 50, until condition: () -> Bool) -> Bool {
        cluster.wait(msMax: Self.waitMsMax, stepMs: stepMs, until: condition)
    }

    func report(to exercise: inout Exercise) {
        exercise.count(groups)
        exercise.checks.add(checker.cases)
        exercise.checks.add("linearizable", checker.ordered)
        exercise.requests.add("calls for the Redis model, with final reads", checker.acknowledged)
        exercise.requests.add("calls that match the Redis model", checker.ordered)
    }
}
