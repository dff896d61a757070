internal import MartletEssentials

// The list that ends a topology or a step from feature level 2 on. On disk and on the wire. Never
// reorder or reuse the tags.
//
//     count (varint), then for each section, ascending by tag: tag (1), size (varint), payload
//
//     1 feature level    level (1)
//     2 users            see UserRecords.swift
//     3 linearizable     see Linearizable.swift
//     4 size bounds      see SizeBound.swift
//     5 regions          see Regions+Coding.swift
//     6 follower         its ID (varint size and bytes), empty if there is none
//     7 change stream    see ChangeStream.swift
//     8 indexes          see Indexes.swift
//     9 atomicity        its code (1): see Keyspaces+Coding.swift
//     10 pause           see PauseDeadlines.swift
//
// A field whose section is absent has its default value in a topology, and is unchanged by a step.
// An unknown tag is an error: a node that ignored it would drop the field from its next snapshot.

/// One field of a topology that was added at feature level 2 or later.
///
/// To add a field, add a case here and list it in `Topology.sections` for the levels that have it.
/// Topologies, steps and log snapshots then carry it.
enum TopologySection: Hashable, Sendable {
    case featureLevel(FeatureLevel)
    case users(UserRecords)
    case linearizable(Linearizable)
    case bounds([SizeBound])
    case regions(RegionsSection)
    case follower([UInt8])
    case changeStream(ChangeStream)
    case indexes(Indexes)
    case atomicity(Keyspace.Atomicity)
    case pause(PauseDeadlines)

    private var tag: UInt8 {
        switch self {
        case .featureLevel: 1
        case .users: 2
        case .linearizable: 3
        case .bounds: 4
        case .regions: 5
        case .follower: 6
        case .changeStream: 7
        case .indexes: 8
        case .atomicity: 9
        case .pause: 10
        }
    }

    private func encodePayload(into bytes: inout [UInt8]) {
        switch self {
        case .featureLevel(let level): bytes.append(level.rawValue)
        case .users(let users): users.encode(into: &bytes)
        case .linearizable(let keys): keys.encode(into: &bytes)
        case .bounds(let bounds): bounds.encode(into: &bytes)
        case .regions(let section): section.encode(into: &bytes)
        case .follower(let id): bytes.appendSized(id)
        case .changeStream(let stream): stream.encode(into: &bytes)
        case .indexes(let indexes): indexes.encode(into: &bytes)
        case .atomicity(let atomicity): bytes.append(atomicity.code)
        case .pause(let deadlines): deadlines.encode(into: &bytes)
        }
    }

    private init(tag: UInt8, payload reader: inout ByteReader) throws(DecodingError) {
        switch tag {
        case 1:
            let level = FeatureLevel(rawValue: try reader.readByte())
            guard (FeatureLevel.topologySections...FeatureLevel.highest).contains(level) else {
                throw .invalid("feature level \(level)")
            }
            self = .featureLevel(level)
        case 2: self = .users(try UserRecords(from: &reader))
        case 3: self = .linearizable(try Linearizable(from: &reader))
        case 4: self = .bounds(try [SizeBound](from: &reader))
        case 5: self = .regions(try RegionsSection(from: &reader))
        case 6: self = .follower(try reader.readSized(max: Topology.followerSizeMax))
        case 7: self = .changeStream(try ChangeStream(from: &reader))
        case 8: self = .indexes(try Indexes(from: &reader))
        case 9: self = .atomicity(try Keyspace.Atomicity(from: &reader))
        case 10: self = .pause(try PauseDeadlines(from: &reader))
        default: throw .invalid("topology section \(tag)")
        }
    }

    static func encode(_ sections: [TopologySection], into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(sections.count))
        for section in sections {
            var payload: [UInt8] = []
            section.encodePayload(into: &payload)
            bytes.append(section.tag)
            bytes.appendSized(payload)
        }
    }

    static func list(from reader: inout ByteReader) throws(DecodingError) -> [TopologySection] {
        var sections: [TopologySection] = []
        for _ in 0..<(try reader.readCount(max: Int(UInt8.max))) {
            let tag = try reader.readByte()
            guard tag > sections.last?.tag ?? 0 else { throw .invalid("order of sections") }
            var payload = ByteReader(try reader.readSized())
            sections.append(try TopologySection(tag: tag, payload: &payload))
            try payload.finish()
        }
        guard !sections.isEmpty else { throw .invalid("no sections") }
        return sections
    }
}

extension Topology {
    /// The sections that this topology's feature level has, ascending by tag.
    var sections: [TopologySection] {
        guard featureLevel >= .topologySections else { return [] }
        let bounds: [TopologySection] = usedBounds.map { [.bounds($0)] } ?? []
        let atomicity: [TopologySection] = featureLevel >= .sixth ? [.atomicity(atomicity)] : []
        let changes: [TopologySection] = changeStream.map { [.changeStream($0)] } ?? []
        let pause: [TopologySection] = usedPause.map { [.pause($0)] } ?? []
        let earlier: [TopologySection] =
            [.featureLevel(featureLevel)] + (users == UserRecords() ? [] : [.users(users)])
            + (linearizable.isUsed ? [.linearizable(linearizable)] : []) + bounds + regionsSection
            + followerSections + changes + (indexes.lastID == 0 ? [] : [.indexes(indexes)])
        return earlier + atomicity + pause
    }

    private var regionsSection: [TopologySection] {
        guard regions.isUsed else { return [] }
        let sites = members.map { RegionsSection.Entry(node: $0.number, site: $0.description.site) }
        return [.regions(RegionsSection(regions: regions, sites: sites))]
    }

    mutating func set(_ sections: [TopologySection]) {
        for section in sections {
            switch section {
            case .featureLevel(let level): featureLevel = max(featureLevel, level)
            case .users(let records): users = records
            case .linearizable(let keys): linearizable = keys
            case .bounds(let bounds): usedBounds = bounds
            case .regions(let section):
                regions = section.regions
                for entry in section.sites {
                    guard let index = index(of: entry.node) else { continue }
                    members[index].description.site = entry.site
                }
            case .follower(let id): usedFollower = id
            case .changeStream(let stream): changeStream = stream
            case .indexes(let all): indexes = all
            case .atomicity(let new): atomicity = new
            case .pause(let deadlines): usedPause = deadlines
            }
        }
    }
}
