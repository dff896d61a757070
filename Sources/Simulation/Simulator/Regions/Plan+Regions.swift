internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// What a seed draws for a run with regions, besides their `RegionLayout`.
struct RegionPlan {
    /// What happens to the last region.
    enum Fate: String {
        case stays = "stays"
        case added = "is added"
        case removed = "is removed"
        case lost = "is lost"
    }

    var fate = Fate.stays
    /// Whether an operator aborts the addition or removal once.
    var aborts = false
    var changesScopes = false
    var faults: [RegionFault] = []
    /// Whether `RegionClients` ask for numbers instead of `QUORUM`.
    var usesNumbers = false
    var hasCutPhase = false
    /// Whether a key is written more often than the WAN's delay while the cluster settles.
    var hasHotKey = false

    var changesTopology: Bool { fate != .stays || changesScopes }
}

/// Regions are drawn last and from a stream of their own, so other runs do not depend on them.
extension Plan {
    /// The fixed seeds of tests, and most recorded seeds, are below this one.
    static let firstSeedWithRegions: UInt64 = 1_000_000

    /// Whether operators move partitions or change scopes.
    var changesTopology: Bool { movesPartitions || regions?.changesTopology == true }

    mutating func drawRegions() {
        var random = SeededRandom(seed: options.seed ^ 0x7265_6769_6F6E_7321)
        let isDrawn =
            random.oneIn(spec.isLong ? 4 : 16) && options.seed >= Self.firstSeedWithRegions
            && !isRaftOnly && options.builds == nil && !spec.isBugSearch && !aimsAtRounds
        let needs = spec.needs
        guard isDrawn || spec.forcesRegions || needs.contains(.regions) else { return }
        var plan = drawChanges(&random)
        if needs.contains(.regions) {
            plan.fate = needs.contains(.regionRemoval) ? .removed : .stays
            (plan.changesScopes, plan.usesNumbers, plan.hasHotKey) = (true, true, false)
            (plan.faults, plan.hasCutPhase, options.mode) = (RegionFault.allCases, false, .ordered)
        }
        var layout = drawLayout(for: plan, &random)
        if needs.contains(.backlogs) {
            // A global queue, and a node in each region that could complete its quorum.
            (plan.changesScopes, plan.faults, options.n, layout.sizes) = (false, [.cut], 3, [4, 4])
            (layout.roaming, layout.defaultScope, layout.delayMs) = (.sessions, .global, 4)
            layout.sessionWrites = .quorum
        }
        (options.regions, options.nodes) = (layout, layout.nodeCount)
        (options.builds, options.featureLevel) = (nil, .highest)
        if !hasOnlySessions { drawQuorums(&random) }
        options.consistency = options.consistency.among(options.n)
        options.consistency.timeoutMs = max(
            options.consistency.timeoutMs, UInt32(8 * layout.delayMs + 100))
        // Keyspaces cannot have an n of their own, and emptying the cluster assumes one replica
        // set.
        keyspaces = KeyspacePlan(seed: options.seed, replicas: options.n)
        reshapesWhenEmpty = false
        if !hasOnlySessions, random.oneIn(3) { options.bounds.lingering = 8 }
        if options.bounds.lingering ?? .max < 8 { plan.hasHotKey = false }
        // Each write and comparison costs two or three times as much.
        options.shards = min(options.shards, options.nodes > 6 ? 1 : 2)
        (options.partitions, steps) = (64, min(steps, hasOnlySessions ? 300 : 150))
        lulls = lulls.prefix(1).map { min($0, steps * 2 / 3) }
        regions = plan
    }

    private func drawChanges(_ random: inout SeededRandom) -> RegionPlan {
        var plan = RegionPlan()
        let fates: [RegionPlan.Fate] = [.stays, .stays, .added, .removed, .lost]
        plan.fate = fates.randomElement(using: &random) ?? .stays
        (plan.aborts, plan.changesScopes) = (random.oneIn(2), random.oneIn(2))
        if steps == 0, plan.fate == .lost { plan.fate = .stays }
        // These runs hold calls to time limits that leave no room for a plan as well.
        if crashSteps > 0 || startsUnverified || workloads?.changesModes == true {
            (plan.fate, plan.changesScopes) = (.stays, false)
        }
        plan.faults = RegionFault.allCases.filter { _ in random.oneIn(2) }
        let changesN = movesPartitions && wishes?.contains(.replicate) != false
        plan.usesNumbers = random.oneIn(2) && !changesN
        let hasRoom = !hasOnlySessions && !isTight
        (plan.hasCutPhase, plan.hasHotKey) = (
            random.oneIn(2) && hasRoom, random.oneIn(2) && hasRoom
        )
        return plan
    }

    private mutating func drawLayout(for plan: RegionPlan, _ random: inout SeededRandom)
        -> RegionLayout
    {
        let count = random.oneIn(plan.fate == .lost ? 2 : 5) ? 3 : 2
        options.n =
            (count == 3 ? [2, 2, 3] : [1, 2, 3, 3, 3, 3]).randomElement(using: &random) ?? 3
        if crashSteps > 0 || startsUnverified { options.n = 3 }
        let sizes = (0..<count).map { region in
            max(2, options.n + (random.oneIn(3) && (region == 0 || count == 2) ? 1 : 0))
        }
        var layout = RegionLayout(sizes: sizes)
        layout.hasWitness = count == 2 && (random.oneIn(3) || plan.fate == .lost)
        (layout.isLastAdded, layout.isLastChanging) = (plan.fate != .added, plan.fate != .stays)
        layout.roaming = [nil, .singleKeys, .sessions].randomElement(using: &random) ?? nil
        layout.defaultScope = layout.roams(.sessions) || random.oneIn(4) ? .global : .local
        if random.oneIn(6) { layout.sessionWrites = .each }
        layout.hasRegionKeys = !hasOnlySessions
        // A transaction takes several round trips, and must not wait for a lock until it times out.
        let delaysMs = workloads == nil ? [10, 40] : layout.defaultScope == .local ? [20] : [10]
        layout.delayMs =
            workloads?.isRoomy == true ? 4 : delaysMs.randomElement(using: &random) ?? 10
        return layout
    }

    private mutating func drawQuorums(_ random: inout SeededRandom) {
        let (n, majority) = (options.n, options.n / 2 + 1)
        var quorums = Quorums()
        (quorums.r, quorums.w, quorums.pr, quorums.pw) = (.quorum, .quorum, .number(0), .number(0))
        switch Int.random(in: 0..<8, using: &random) {
        case 0: (quorums.r, quorums.w) = (.one, .one)
        case 1: (quorums.r, quorums.w) = (.one, .number(n))
        case 2: (quorums.r, quorums.w) = (.number(majority), .number(majority))
        case 3, 4: (quorums.pr, quorums.pw) = (.number(majority), .number(majority))
        default: break
        }
        options.consistency = options.consistency.replaced(by: quorums)
    }

    /// For `text`.
    var regionsText: String {
        guard let regions, let layout = options.regions else { return "" }
        let clients = layout.roaming.map { "\($0) in all regions" } ?? "clients in the first"
        return "; regions \(layout.sizes)\(layout.hasWitness ? " and a witness" : ""), "
            + "\(layout.delayMs) ms apart, scope \(layout.defaultScope.name)"
            + "\(regions.changesScopes ? " and changing" : ""), \(clients), "
            + "sessions' w \(layout.sessionWrites), the last \(regions.fate.rawValue); "
            + "faults: \(regions.faults.map(\.rawValue).joined(separator: ", "))"
    }
}
