public import MartletEssentials
internal import MartletPlacement

// The format of a topology. On disk and on the wire. Never reorder or reuse.
//
//     version (1) = 10, or 9 at feature level 1, or 8 where all keys are at all replicas besides,
//         or 7 where partitions were never split besides, or 6 without a plan besides, or 5 where
//         nothing is moved besides, or 4 where all fences are the epoch besides, or 3 without lost
//         members besides, or 2 without keyspaces besides
//     cluster id (16)
//     epoch (8, big-endian)
//     n (1)
//     next number (2, big-endian)
//     flush stamp (8, big-endian)
//     member count (varint), then the members, ascending by number
//     version 3: keyspaces (see Keyspaces+Coding.swift)
//     version 4: count of lost members (varint), their numbers (2 each, big-endian), ascending
//     version 5: fences: count of runs (varint), then for each run of partitions with one fence how
//         many they are and the epochs since then (2 varints)
//     version 6: count of members that leave (varint), their numbers (2 each, big-endian),
//         ascending
//         count of partitions on their way (varint), each (Transfer+Coding.swift), ascending
//         0 (1) where nothing more is planned; else 1 (1) and who is to hold what in the end
//     version 8: the epoch that last split partitions (varint); 1 (1) where there is a plan, else 0
//     version 7, and from 8 on where there is one: the plan (see MovePlan.swift)
//     version 9: tiers (see ReplicaCounts.swift)
//     placement (see PlacementTable+Coding.swift)
//     version 10: sections (see TopologySection.swift)
//
// A topology is written as the oldest version that has room for it, so that members of the releases
// before read it as long as they can. Version 1 is reserved.
//
// New fields are added as sections. A reader accepts every version up to its own and uses defaults
// for the fields that an older one lacks. It rejects newer versions.

extension Topology {
    static let version: UInt8 = 10
    private static let versionWithoutSections: UInt8 = 9
    private static let versionWithoutTiers: UInt8 = 8
    private static let versionWithoutSplits: UInt8 = 7
    private static let versionWithoutPlan: UInt8 = 6
    private static let versionWithoutMoves: UInt8 = 5
    private static let versionWithoutFences: UInt8 = 4
    private static let versionWithoutLost: UInt8 = 3
    private static let versionWithoutKeyspaces: UInt8 = 2

    public func encode(into bytes: inout [UInt8]) {
        let lost = members.filter(\.isLost)
        let leaving = members.filter(\.isLeaving)
        let version =
            if featureLevel >= .topologySections {
                Self.version
            } else if tiers != Tiers() {
                Self.versionWithoutSections
            } else if splitEpoch > 0 {
                Self.versionWithoutTiers
            } else if plan != nil {
                Self.versionWithoutSplits
            } else if isMoving {
                Self.versionWithoutPlan
            } else if !fences.allSatisfy({ $0 == epoch }) {
                Self.versionWithoutMoves
            } else if !lost.isEmpty {
                Self.versionWithoutFences
            } else {
                keyspaces.isEmpty ? Self.versionWithoutKeyspaces : Self.versionWithoutLost
            }
        bytes.append(version)
        clusterID.encode(into: &bytes)
        bytes.appendBigEndian(epoch)
        bytes.append(UInt8(n))
        bytes.appendBigEndian(nextNumber.rawValue)
        bytes.appendBigEndian(flushStamp)
        bytes.appendVarint(UInt64(members.count))
        for member in members { member.encode(into: &bytes) }
        if version >= 3 { keyspaces.encode(into: &bytes) }
        if version >= 4 {
            bytes.appendVarint(UInt64(lost.count))
            for member in lost { bytes.appendBigEndian(member.number.rawValue) }
        }
        if version >= 5 { FenceRuns.encode(fences, epoch: epoch, into: &bytes) }
        if version >= 6 {
            bytes.appendVarint(UInt64(leaving.count))
            for member in leaving { bytes.appendBigEndian(member.number.rawValue) }
            bytes.appendVarint(UInt64(transfers.count))
            for transfer in transfers { transfer.encode(into: &bytes) }
            bytes.append(goal == nil ? 0 : 1)
            goal?.encode(into: &bytes)
        }
        if version >= 8 {
            bytes.appendVarint(splitEpoch)
            bytes.append(plan == nil ? 0 : 1)
        }
        plan?.encode(into: &bytes)
        if version >= 9 { tiers.encode(into: &bytes) }
        placement.encode(into: &bytes)
        if version >= 10 { TopologySection.encode(sections, into: &bytes) }
    }

    /// Reads a topology and checks its invariants.
    public init(from reader: inout ByteReader) throws(DecodingError) {
        let version = try reader.readByte()
        guard (Self.versionWithoutKeyspaces...Self.version).contains(version) else {
            throw .unknownVersion(version)
        }
        let clusterID = try UniqueID(from: &reader)
        let epoch = try reader.readBigEndian(UInt64.self)
        let n = Int(try reader.readByte())
        let nextNumber = NodeNumber(rawValue: try reader.readBigEndian())
        let flushStamp = try reader.readBigEndian(UInt64.self)
        let count = try reader.readCount(max: Self.membersMax)
        var members: [Member] = []
        for _ in 0..<count { members.append(try Member(from: &reader)) }
        let keyspaces = version >= 3 ? try Keyspaces(from: &reader) : Keyspaces()
        if version >= 4 { try Self.mark(\.isLost, from: &reader, &members) }
        let runs = version >= 5 ? try FenceRuns.read(from: &reader, epoch: epoch) : nil
        if version >= 6 { try Self.mark(\.isLeaving, from: &reader, &members) }
        var transfers: [Transfer] = []
        for _ in 0..<(version >= 6 ? try reader.readCount(max: Partitioning.countMax) : 0) {
            transfers.append(try Transfer(from: &reader))
        }
        let hasGoal = version >= 6 ? try reader.readByte() == 1 : false
        let goal = hasGoal ? try PlacementTable(from: &reader) : nil
        let splitEpoch = version >= 8 ? try reader.readVarint() : 0
        let hasPlan = version >= 8 ? try reader.readByte() == 1 : version == 7
        let plan = hasPlan ? try MovePlan(from: &reader) : nil
        let tiers = version >= 9 ? try Tiers(from: &reader) : Tiers()
        let placement = try PlacementTable(from: &reader)
        self.init(
            clusterID: clusterID, epoch: epoch, n: n, members: members, nextNumber: nextNumber,
            placement: placement, flushStamp: flushStamp, keyspaces: keyspaces,
            fences: runs ?? Array(repeating: epoch, count: placement.partitioning.count),
            splitEpoch: splitEpoch, transfers: transfers, goal: goal, plan: plan, tiers: tiers)
        if version >= 10 {
            set(try TopologySection.list(from: &reader))
            guard featureLevel >= .topologySections else { throw .invalid("no feature level") }
        }
        if let defect { throw .invalid(defect) }
    }

    /// The first invariant that does not hold, in words.
    var defect: String? { TopologyAudit(topology: self).defect }

    /// Reads for which members something holds.
    private static func mark(
        _ property: WritableKeyPath<Member, Bool>, from reader: inout ByteReader,
        _ members: inout [Member]
    ) throws(DecodingError) {
        for _ in 0..<(try reader.readCount(max: membersMax)) {
            let number = NodeNumber(rawValue: try reader.readBigEndian())
            guard let index = members.firstIndex(where: { $0.number == number }),
                !members[index][keyPath: property]
            else { throw .invalid("lost or leaving member") }
            members[index][keyPath: property] = true
        }
    }
}

/// Neighbours mostly have the same fence.
private enum FenceRuns {
    static func encode(_ fences: [UInt64], epoch: UInt64, into bytes: inout [UInt8]) {
        var runs: [(count: UInt64, fence: UInt64)] = []
        for fence in fences {
            if let last = runs.last, last.fence == fence {
                runs[runs.count - 1].count += 1
            } else {
                runs.append((1, fence))
            }
        }
        bytes.appendVarint(UInt64(runs.count))
        for run in runs {
            bytes.appendVarint(run.count)
            bytes.appendVarint(epoch - run.fence)
        }
    }

    static func read(
        from reader: inout ByteReader, epoch: UInt64
    ) throws(DecodingError) -> [UInt64] {
        var fences: [UInt64] = []
        for _ in 0..<(try reader.readCount(max: Partitioning.countMax)) {
            let count = try reader.readCount(max: Partitioning.countMax - fences.count)
            let age = try reader.readVarint()
            guard age < epoch else { throw .invalid("fence") }
            fences.append(contentsOf: repeatElement(epoch - age, count: count))
        }
        return fences
    }
}
