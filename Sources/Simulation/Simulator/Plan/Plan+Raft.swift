internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// What a seed draws besides for a run with faults that are aimed at the log.
struct RaftFaultPlan {
    var faults: [RaftFault]
    /// One step in so many brings one of those.
    var faultOneIn: Int
    /// A process that has ended is started in one step of so many; nil where each fault plans
    /// its own restart.
    var startOneIn: Int?
    var joins: Int
    /// Members that may be removed.
    var leavers: [Int]
}

extension Plan {
    /// A run of Raft alone, with much shorter timeouts than a server has.
    init(raftOf seed: UInt64, _ spec: RunSpec, random: inout SeededRandom) {
        (self.spec, isRaftOnly) = (spec, true)
        options.seed = seed
        options.nodes = random.pick([3, 3, 3, 3, 4, 4, 4, 5, 5] + (spec.isLong ? [7, 9] : []))
        options.zones = random.pick([0, 0, 2, 3])
        options.voters = min(random.pick([1, 1, 2, 3, 5, 7]), options.nodes)
        options.startsFormed = random.oneIn(3)
        options.controlTickMs = 10
        options.control.timing = RaftTiming(
            heartbeatNs: 30_000_000, learnerHeartbeatNs: 50_000_000, electionNsMin: 100_000_000,
            electionNsMax: random.pick([105, 130, 200]) * 1_000_000, chunkNs: 50_000_000)
        options.control.limits = RaftLimits(
            messageSizeMax: random.pick([1, 1, 256 << 10]),
            inFlightMax: random.pick([1, 1, 8]), logEntriesMax: random.pick([4, 16, 128, 128]),
            chunkSize: random.pick([300, 256 << 10]))
        options.profile.messageMs = random.pick([1, 5, 20, 60])
        options.profile.passMs = random.pick([0, 1, 5])
        options.profile.syncMs = random.pick([0, 3, 20, 60])
        keyspaces = KeyspacePlan(seed: seed, replicas: min(options.n, options.nodes))
        stringClients = 0
        keysPerKind = 1
        keySkew = 0
        reshapesWhenEmpty = false
        steps = random.pick([300, 600, 900])
        stepMsMax = random.pick([10, 20, 40])
        let often = Int.random(in: 2...6, using: &random)
        faults = Self.faultsOfRaft.filter { _ in random.oneIn(often) }
        if RunKind(of: seed) != .restores {
            faults.removeAll { $0 == .diskPutBack || $0 == .copiedDisks }
        }
        faultOneIn = random.pick([8, 15, 40, 100])
        let oftenAimed = Int.random(in: 1...4, using: &random)
        let leavers = Array(1...options.nodes).shuffled(using: &random)
        raftFaults = RaftFaultPlan(
            faults: RaftFault.allCases.filter { _ in random.oneIn(oftenAimed) },
            faultOneIn: random.pick([3, 6, 12]), startOneIn: random.pick([2, 5, 20]),
            joins: random.pick([0, 1, 2, 4]),
            leavers: Array(leavers.prefix(Int.random(in: 0...options.nodes - 2, using: &random))))
    }

    /// Those that have to do with the log.
    private static let faultsOfRaft: [Fault] = [
        .cut, .oneWayCut, .isolation, .split, .flapping, .reconnect, .loss, .duplication, .delay,
        .pause, .crash, .crashInPass, .blackout, .stop, .slowDisk, .addressChange, .rivalAdmins,
        .exchangedAddresses, .takenAddress, .diskPutBack, .copiedDisks,
    ]
}
