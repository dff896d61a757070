internal import MartletEssentials

// The formats of regions, from feature level 4 on. On disk and on the wire. Never reorder or reuse.
//
//     site:     region (varint size and UTF-8), whether it is a witness (1)
//     regions:  count (varint), then for each: number (1), state (1), name
//               default scope (1)
//               stage of the scope change (1; 0 for none). With a stage: its epoch (varint), and
//               the former default scope (1), linearizable databases (2) and keyspaces
//     section:  regions, count (varint), then for each member: its number (2, big-endian), site
//     change:   kind (1): 1 add (name, scope or 0), 2 remove (name), 3 rename (two names),
//               4 set default scope (scope)

extension Scope {
    init(from reader: inout ByteReader) throws(DecodingError) {
        guard let scope = Scope(rawValue: try reader.readByte()) else { throw .invalid("scope") }
        self = scope
    }
}

extension Site {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendSized(region)
        bytes.append(isWitness ? 1 : 0)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let region = try reader.readSizedString(max: Region.nameSizeMax)
        self.init(region: region, isWitness: try reader.readByte() != 0)
    }
}

/// The regions, and the sites of the members, whose own format has no room for them.
struct RegionsSection: Hashable, Sendable {
    struct Entry: Hashable, Sendable {
        let node: NodeNumber
        let site: Site
    }

    var regions = Regions()
    var sites: [Entry] = []
}

extension RegionsSection {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(regions.all.count))
        for region in regions.all {
            bytes += [region.number, region.state.rawValue]
            bytes.appendSized(region.name)
        }
        bytes += [regions.defaultScope.rawValue, regions.scopeChange?.stage.rawValue ?? 0]
        if let change = regions.scopeChange {
            bytes.appendVarint(change.since)
            bytes.append(change.former.defaultScope.rawValue)
            bytes.appendLittleEndian(change.former.linearizableDatabases)
            change.former.keyspaces.encode(into: &bytes)
        }
        bytes.appendVarint(UInt64(sites.count))
        for entry in sites {
            bytes.appendBigEndian(entry.node.rawValue)
            entry.site.encode(into: &bytes)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        (regions.all, regions.isUsed) = ([], true)
        for _ in 0..<(try reader.readCount(max: Region.numbers.count)) {
            let number = try reader.readByte()
            guard let state = Region.State(rawValue: try reader.readByte()) else {
                throw .invalid("state of a region")
            }
            let name = try reader.readSizedString(max: Region.nameSizeMax)
            regions.all.append(Region(number: number, name: name, state: state))
        }
        regions.defaultScope = try Scope(from: &reader)
        if case let number = try reader.readByte(), number != 0 {
            guard let stage = ScopeChange.Stage(rawValue: number) else {
                throw .invalid("stage of a scope change")
            }
            let (since, scope) = (try reader.readVarint(), try Scope(from: &reader))
            let bits: UInt16 = try reader.readLittleEndian()
            let former = Scopes(
                defaultScope: scope, linearizableDatabases: bits,
                keyspaces: try Keyspaces(from: &reader))
            regions.scopeChange = ScopeChange(stage: stage, since: since, former: former)
        }
        for _ in 0..<(try reader.readCount(max: Topology.membersMax)) {
            let node = NodeNumber(rawValue: try reader.readBigEndian())
            sites.append(Entry(node: node, site: try Site(from: &reader)))
        }
    }
}

extension RegionChange {
    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .add(let name, let scope):
            bytes.append(1)
            bytes.appendSized(name)
            bytes.append(scope?.rawValue ?? 0)
        case .remove(let name):
            bytes.append(2)
            bytes.appendSized(name)
        case .rename(let name, let newName):
            bytes.append(3)
            bytes.appendSized(name)
            bytes.appendSized(newName)
        case .setDefaultScope(let scope): bytes += [4, scope.rawValue]
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 1:
            let name = try reader.readSizedString(max: Region.nameSizeMax)
            let code = try reader.readByte()
            guard code == 0 || Scope(rawValue: code) != nil else { throw .invalid("scope") }
            self = .add(name, defaultScope: Scope(rawValue: code))
        case 2: self = .remove(try reader.readSizedString(max: Region.nameSizeMax))
        case 3:
            let name = try reader.readSizedString(max: Region.nameSizeMax)
            self = .rename(name, to: try reader.readSizedString(max: Region.nameSizeMax))
        case 4: self = .setDefaultScope(try Scope(from: &reader))
        default: throw .invalid("change of regions")
        }
    }
}
