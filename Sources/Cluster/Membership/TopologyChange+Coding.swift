public import MartletEssentials
internal import MartletPlacement

// The format of a proposed change. On the wire. Never reorder or reuse.
//
//     version (1) = 1
//     kind (1)
//     1 join             description
//     2 update addresses id (16), addresses
//     3 flush            stamp (8, big-endian)
//     4 leave            id (16)
//     5 weigh            id (16), weight (varint)
//     6 set keyspace     prefix (varint size and bytes), policy (see Keyspaces+Coding.swift)
//     7 unset keyspace   prefix
//     8 forget           count (varint), ids (16 each)
//     9 rezone           id (16), zone (varint size and UTF-8)
//     10 replace         id of the lost member (16), id of the other one (16)
//     11 steer           order (1), plan (varint)
//     12 split           partitions (varint)
//     13 replicate       n (varint)
//     14 finalize        feature level (1)
//     15 set user        update (see UserRecords.swift)
//     16 delete users    count (varint), names (varint size and bytes each)
//     17 set database    its number (1), whether it is linearizable (1)
//     18 set bound       update (see SizeBound.swift)
//     19 start following the follower's ID (varint size and bytes)
//     20 stop following  the same
//     21 change policy   policy (see ChangeStream.swift)
//     23 join at a site  description, site (see Regions+Coding.swift)
//     24 region          change (see Regions+Coding.swift)
//     25 create index    definition (see Indexes.swift)
//     26 drop indexes    count (varint), IDs (4 each, big-endian)
//     27 set atomicity   its code (1): see Keyspaces+Coding.swift
//     28 retire index    ID (4), token (8), both big-endian
//     29 pause           deadlines (see PauseDeadlines.swift)

extension TopologyChange {
    static let version: UInt8 = 1

    private enum Kind: UInt8 {
        case join = 1
        case updateAddresses = 2
        case flush = 3
        case leave = 4
        case weigh = 5
        case setKeyspace = 6
        case unsetKeyspace = 7
        case forget = 8
        case rezone = 9
        case replace = 10
        case steer = 11
        case split = 12
        case replicate = 13
        case finalize = 14
        case setUser = 15
        case deleteUsers = 16
        case setDatabase = 17
        case setBound = 18
        case startFollowing = 19
        case stopFollowing = 20
        case setChangePolicy = 21
        case joinAtSite = 23
        case region = 24
        case createIndex = 25
        case dropIndexes = 26
        case setAtomicity = 27
        case retireIndex = 28
        case pause = 29
    }

    public func encode(into bytes: inout [UInt8]) {
        bytes.append(Self.version)
        switch self {
        case .join(let description):
            let hasSite = description.site != Site()
            bytes.append((hasSite ? Kind.joinAtSite : Kind.join).rawValue)
            description.encode(into: &bytes)
            if hasSite { description.site.encode(into: &bytes) }
        case .region(let change):
            bytes.append(Kind.region.rawValue)
            change.encode(into: &bytes)
        case .updateAddresses(let id, let addresses):
            bytes.append(Kind.updateAddresses.rawValue)
            id.encode(into: &bytes)
            addresses.encode(into: &bytes)
        case .flush(let stamp):
            bytes.append(Kind.flush.rawValue)
            bytes.appendBigEndian(stamp)
        case .leave(let id):
            bytes.append(Kind.leave.rawValue)
            id.encode(into: &bytes)
        case .weigh(let id, let weight):
            bytes.append(Kind.weigh.rawValue)
            id.encode(into: &bytes)
            bytes.appendVarint(UInt64(weight))
        case .setKeyspace(let prefix, let quorums, let n, let mode, let atomicity, let scope):
            bytes.append(Kind.setKeyspace.rawValue)
            bytes.appendSized(prefix)
            Policy(quorums: quorums, n: n, mode: mode, atomicity: atomicity, scope: scope)
                .encode(into: &bytes)
        case .unsetKeyspace(let prefix):
            bytes.append(Kind.unsetKeyspace.rawValue)
            bytes.appendSized(prefix)
        case .rezone(let id, let zone):
            bytes.append(Kind.rezone.rawValue)
            id.encode(into: &bytes)
            bytes.appendSized(zone)
        case .replace(let lost, let heir):
            bytes.append(Kind.replace.rawValue)
            lost.encode(into: &bytes)
            heir.encode(into: &bytes)
        case .steer(let order, let plan):
            bytes += [Kind.steer.rawValue, order.rawValue]
            bytes.appendVarint(plan)
        case .split(let partitions):
            bytes.append(Kind.split.rawValue)
            bytes.appendVarint(UInt64(clamping: partitions))
        case .replicate(let n):
            bytes.append(Kind.replicate.rawValue)
            bytes.appendVarint(UInt64(clamping: n))
        case .setAtomicity(let atomicity): bytes += [Kind.setAtomicity.rawValue, atomicity.code]
        case .finalize(let level): bytes += [Kind.finalize.rawValue, level.rawValue]
        case .setDatabase(let database, let isLinearizable):
            bytes += [Kind.setDatabase.rawValue, database.number, isLinearizable ? 1 : 0]
        case .setBound(let update):
            bytes.append(Kind.setBound.rawValue)
            update.encode(into: &bytes)
        case .startFollowing(let id):
            bytes.append(Kind.startFollowing.rawValue)
            bytes.appendSized(id)
        case .stopFollowing(let id):
            bytes.append(Kind.stopFollowing.rawValue)
            bytes.appendSized(id)
        case .setChangePolicy(let policy):
            bytes.append(Kind.setChangePolicy.rawValue)
            policy.encode(into: &bytes)
        case .createIndex(let definition):
            bytes.append(Kind.createIndex.rawValue)
            definition.encode(into: &bytes)
        case .dropIndexes(let ids):
            bytes.append(Kind.dropIndexes.rawValue)
            bytes.appendVarint(UInt64(ids.count))
            for id in ids { bytes.appendBigEndian(id) }
        case .retireIndex(let id, let token):
            bytes.append(Kind.retireIndex.rawValue)
            bytes.appendBigEndian(id)
            bytes.appendBigEndian(token)
        case .pause(let deadlines):
            bytes.append(Kind.pause.rawValue)
            deadlines.encode(into: &bytes)
        case .setUser(let update):
            bytes.append(Kind.setUser.rawValue)
            update.encode(into: &bytes)
        case .deleteUsers(let names):
            bytes.append(Kind.deleteUsers.rawValue)
            bytes.appendVarint(UInt64(names.count))
            for name in names { bytes.appendSized(name) }
        case .forget(let ids):
            bytes.append(Kind.forget.rawValue)
            bytes.appendVarint(UInt64(ids.count))
            for id in ids { id.encode(into: &bytes) }
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let version = try reader.readByte()
        guard version == Self.version else { throw .unknownVersion(version) }
        guard let kind = Kind(rawValue: try reader.readByte()) else { throw .invalid("change") }
        switch kind {
        case .join: self = .join(try MemberDescription(from: &reader))
        case .joinAtSite:
            var description = try MemberDescription(from: &reader)
            description.site = try Site(from: &reader)
            self = .join(description)
        case .region: self = .region(try RegionChange(from: &reader))
        case .updateAddresses:
            let id = try UniqueID(from: &reader)
            self = .updateAddresses(id, try MemberAddresses(from: &reader))
        case .flush: self = .flush(stamp: try reader.readBigEndian())
        case .leave: self = .leave(try UniqueID(from: &reader))
        case .weigh:
            let id = try UniqueID(from: &reader)
            let weight = try reader.readVarint()
            guard weight <= UInt64(MemberDescription.weightRange.upperBound) else {
                throw .invalid("weight")
            }
            self = .weigh(id, weight: Int(weight))
        case .setKeyspace:
            let prefix = try reader.readSized(max: Keyspace.prefixSizeMax)
            let policy = try Policy(from: &reader)
            self = .setKeyspace(
                prefix: prefix, policy.quorums, n: policy.n, mode: policy.mode,
                atomicity: policy.atomicity, scope: policy.scope)
        case .unsetKeyspace:
            self = .unsetKeyspace(prefix: try reader.readSized(max: Keyspace.prefixSizeMax))
        case .rezone:
            let id = try UniqueID(from: &reader)
            self = .rezone(id, zone: try reader.readSizedString(max: MemberDescription.zoneSizeMax))
        case .replace: self = .replace(try UniqueID(from: &reader), by: try UniqueID(from: &reader))
        case .steer:
            guard let order = MovePlan.Order(rawValue: try reader.readByte()) else {
                throw .invalid("order")
            }
            self = .steer(order, plan: try reader.readVarint())
        case .split: self = .split(partitions: Int(clamping: try reader.readVarint()))
        case .replicate: self = .replicate(n: Int(clamping: try reader.readVarint()))
        case .setDatabase:
            guard let database = Database(try reader.readByte()) else { throw .invalid("database") }
            self = .setDatabase(database, isLinearizable: try reader.readByte() != 0)
        case .setBound: self = .setBound(try SizeBound.Update(from: &reader))
        case .startFollowing:
            self = .startFollowing(try reader.readSized(max: Topology.followerSizeMax))
        case .stopFollowing:
            self = .stopFollowing(try reader.readSized(max: Topology.followerSizeMax))
        case .setChangePolicy: self = .setChangePolicy(try ChangeStream.Policy(from: &reader))
        case .createIndex: self = .createIndex(try IndexDefinition(from: &reader))
        case .dropIndexes:
            var ids: [UInt32] = []
            for _ in 0..<(try reader.readCount()) { ids.append(try reader.readBigEndian()) }
            self = .dropIndexes(ids)
        case .retireIndex:
            self = .retireIndex(try reader.readBigEndian(), token: try reader.readBigEndian())
        case .pause: self = .pause(try PauseDeadlines(from: &reader))
        case .setUser: self = .setUser(try UserUpdate(from: &reader))
        case .deleteUsers:
            var names: [[UInt8]] = []
            for _ in 0..<(try reader.readCount()) {
                names.append(try reader.readSized(max: UserRecord.nameSizeMax))
            }
            self = .deleteUsers(names)
        case .setAtomicity: self = .setAtomicity(try Keyspace.Atomicity(from: &reader))
        case .finalize: self = .finalize(FeatureLevel(rawValue: try reader.readByte()))
        case .forget:
            var ids: [UniqueID] = []
            for _ in 0..<(try reader.readCount(max: Self.forgottenMax)) {
                ids.append(try UniqueID(from: &reader))
            }
            self = .forget(ids)
        }
    }
}
