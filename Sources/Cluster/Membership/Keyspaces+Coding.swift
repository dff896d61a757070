internal import MartletEssentials
internal import MartletPlacement

// The formats of keyspaces. On disk (inside the topology) and on the wire. Never reorder or reuse.
//
//     keyspaces:  count (varint), then the keyspaces, ascending by prefix
//     keyspace:   prefix (varint size and bytes), policy
//     policy:     field count (varint), then fields, ascending by tag
//     field:      tag (1), value
//                 1 r, 2 w, 3 pr, 4 pw, 5 dw    a quorum's code (1): see Quorum.swift
//                 6 n                           the number (1); in a change, 0 for the cluster's
//                 7 mode                        1 ordered, 2 available, 3 linearizable;
//                                               in a change, 0 for none
//                 8 atomicity                   1 strict; from level 6 on 2 majority, 3 available;
//                                               in a change, 0 for the cluster's
//                 9 scope                       1 local, 2 global; in a change, 0 for the default
//                10 inherited (level 7)         a bit for each `Keyspace.Value` (2, big-endian);
//                                               not in a change
//
// Only what a keyspace says something about has a field. They have no version of their own: what
// contains them has. A later version of that may bring further tags. One that is not known is
// refused: whoever passed over a policy would break it.

extension Keyspaces {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(count))
        for keyspace in all {
            bytes.appendSized(keyspace.prefix)
            Policy(
                quorums: keyspace.quorums, n: keyspace.n.map { .number($0) },
                mode: keyspace.mode.map { .mode($0) },
                atomicity: keyspace.atomicity.flatMap { .init(rawValue: $0.rawValue) },
                scope: keyspace.scope.map { .scope($0) }, inheritedBits: keyspace.inheritedBits
            ).encode(
                into: &bytes)
        }
    }

    /// Checks sizes and the order: see `defect` for the rest.
    init(from reader: inout ByteReader) throws(DecodingError) {
        let count = try reader.readCount(max: Self.countMax)
        var all: [Keyspace] = []
        for _ in 0..<count {
            let prefix = try reader.readSized(max: Keyspace.prefixSizeMax)
            guard all.last.map({ $0.prefix.lexicographicallyPrecedes(prefix) }) ?? true else {
                throw .invalid("keyspaces not ascending")
            }
            let policy = try Policy(from: &reader)
            all.append(
                Keyspace(
                    prefix: prefix, quorums: policy.quorums, n: policy.n?.number,
                    mode: policy.mode?.mode, atomicity: policy.atomicity?.atomicity,
                    scope: policy.scope?.scope))
            all[all.count - 1].inheritedBits = policy.inheritedBits
        }
        self.init(ascending: all)
    }
}

/// What is said of a keyspace.
struct Policy {
    var quorums = Quorums()
    var n: Keyspace.Replicas?
    var mode: Keyspace.Mode?
    var atomicity: Keyspace.AtomicitySetting?
    var scope: Keyspace.ScopeSetting?
    var inheritedBits: UInt16 = 0
}

extension Policy {
    private static let nTag: UInt8 = 6
    private static let modeTag: UInt8 = 7
    private static let atomicityTag: UInt8 = 8
    private static let scopeTag: UInt8 = 9
    private static let inheritedTag: UInt8 = 10
    /// By their codes.
    private static let modes: [Keyspace.Mode] = [
        .default, .mode(.ordered), .mode(.available), .mode(.linearizable),
    ]
    private static let atomicities: [Keyspace.AtomicitySetting] = [
        .default, .strict, .majority, .available,
    ]

    func encode(into bytes: inout [UInt8]) {
        let fields = Quorums.Name.allCases.filter { quorums[$0] != nil }
        let others = [n != nil, mode != nil, atomicity != nil, scope != nil, inheritedBits != 0]
        bytes.appendVarint(UInt64(fields.count + others.count { $0 }))
        for name in fields {
            guard let quorum = quorums[name] else { continue }
            bytes.append(name.rawValue)
            bytes.append(quorum.code)
        }
        if let n { bytes += [Self.nTag, UInt8(clamping: n.number ?? 0)] }
        if let code = mode.flatMap(Self.modes.firstIndex) { bytes += [Self.modeTag, UInt8(code)] }
        if let atomicity { bytes += [Self.atomicityTag, atomicity.atomicity?.code ?? 0] }
        if let scope { bytes += [Self.scopeTag, scope.scope?.rawValue ?? 0] }
        if inheritedBits != 0 {
            bytes.append(Self.inheritedTag)
            bytes.appendBigEndian(inheritedBits)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        var previous: UInt8 = 0
        for _ in 0..<(try reader.readCount(max: Int(Self.inheritedTag))) {
            let tag = try reader.readByte()
            guard tag > previous else { throw .invalid("policy") }
            previous = tag
            if tag == Self.inheritedTag {
                inheritedBits = try reader.readBigEndian()
                guard (1...Keyspace.allValues).contains(inheritedBits) else {
                    throw .invalid("inherited values")
                }
                continue
            }
            if tag == Self.scopeTag {
                let code = try reader.readByte()
                guard code == 0 || Scope(rawValue: code) != nil else { throw .invalid("scope") }
                scope = Scope(rawValue: code).map { .scope($0) } ?? .default
                continue
            }
            if tag == Self.atomicityTag {
                let code = Int(try reader.readByte())
                guard code < Self.atomicities.count else { throw .invalid("atomicity") }
                atomicity = Self.atomicities[code]
                continue
            }
            if tag == Self.modeTag {
                let code = Int(try reader.readByte())
                guard code < Self.modes.count else { throw .invalid("mode") }
                mode = Self.modes[code]
                continue
            }
            guard let name = Quorums.Name(rawValue: tag) else {
                guard tag == Self.nTag else { throw .invalid("policy") }
                let number = Int(try reader.readByte())
                n = number == 0 ? .default : .number(number)
                continue
            }
            guard let quorum = Quorum(code: try reader.readByte()) else { throw .invalid("quorum") }
            quorums[name] = quorum
        }
    }
}

extension Keyspace.Atomicity {
    var code: UInt8 {
        switch self {
        case .strict: 1
        case .majority: 2
        case .available: 3
        }
    }

    /// Reads a cluster's default.
    init(from reader: inout ByteReader) throws(DecodingError) {
        let code = try reader.readByte()
        guard let atomicity = [Self.majority, .available].first(where: { $0.code == code }) else {
            throw .invalid("atomicity")
        }
        self = atomicity
    }
}
