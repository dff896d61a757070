public import MartletEssentials

/// The ballots at which a key was last chosen. From feature level 6 on.
///
/// Each region agrees on a local key by itself, so there is one version for each *scope*: a
/// region's number, or 0 for all regions together. A merge keeps the higher version of each scope,
/// with its receipts.
public struct Versions: Sendable, Equatable {
    public struct Version: Sendable, Equatable {
        public let scope: UInt8
        public let ballot: Ballot
        /// Opaque here: see the engine's `Receipts`.
        public let receipts: [UInt8]

        public init(scope: UInt8, ballot: Ballot, receipts: [UInt8]) {
            (self.scope, self.ballot, self.receipts) = (scope, ballot, receipts)
        }
    }

    private static let (hasMore, hasReceipts): (UInt8, UInt8) = (0x80, 0x40)

    /// The only version, if it has no receipts. That usual case needs no allocation.
    private var ballot = Ballot.zero
    /// All versions otherwise, ascending by scope.
    private var list: [Version] = []
    private var scope: UInt8 = 0

    public init() {}

    public var isEmpty: Bool { ballot.isZero && list.isEmpty }
    /// The versions that have receipts.
    public var receipted: [Version] { list.isEmpty ? [] : list.filter { !$0.receipts.isEmpty } }
    public var receiptsSize: Int { list.reduce(0) { $0 + $1.receipts.count } }
    public var highest: Ballot { list.reduce(ballot) { max($0, $1.ballot) } }

    private var all: [Version] {
        ballot.isZero ? list : [Version(scope: scope, ballot: ballot, receipts: [])]
    }

    public subscript(scope: UInt8) -> Ballot {
        guard !list.isEmpty else { return scope == self.scope ? ballot : .zero }
        return list.first { $0.scope == scope }?.ballot ?? .zero
    }

    public func receipts(in scope: UInt8) -> [UInt8] {
        list.first { $0.scope == scope }?.receipts ?? []
    }

    /// Takes the version unless its scope has one that is as high.
    public mutating func raise(to version: Version) {
        guard self[version.scope] < version.ballot else { return }
        let isOnly =
            list.isEmpty
            ? ballot.isZero || scope == version.scope
            : list.count == 1 && list[0].scope == version.scope
        if isOnly, version.receipts.isEmpty {
            (ballot, scope, list) = (version.ballot, version.scope, [])
            return
        }
        var others = isOnly ? [] : all.filter { $0.scope != version.scope }
        others.insert(version, at: others.count { $0.scope < version.scope })
        (ballot, scope, list) = (.zero, 0, others)
    }

    /// Raises the scope's version, and keeps its receipts.
    public mutating func advance(to ballot: Ballot, in scope: UInt8) {
        raise(to: Version(scope: scope, ballot: ballot, receipts: receipts(in: scope)))
    }

    mutating func merge(_ other: Versions) {
        raise(to: Version(scope: other.scope, ballot: other.ballot, receipts: []))
        for version in other.list { raise(to: version) }
    }

    /// 0 if there is none. The receipts follow from the ballots.
    public var fingerprint: UInt64 {
        func hash(_ ballot: Ballot, _ scope: UInt8) -> UInt64 {
            let mixed = ballot.rawValue &* (0x9E37_79B9_7F4A_7C15 &+ 2 * UInt64(scope))
            return mixed ^ mixed >> 29
        }
        return list.reduce(hash(ballot, scope)) { $0 &+ hash($1.ballot, $1.scope) }
    }

    // On disk and on the wire. For each version a byte with its scope, 0x40 if it has receipts and
    // 0x80 if another version follows; its ballot; and its receipts (varint length, bytes).

    func encode(into bytes: inout [UInt8]) {
        if !ballot.isZero {
            bytes.append(scope)
            ballot.encode(into: &bytes)
        }
        for (index, version) in list.enumerated() {
            bytes.append(
                version.scope | (version.receipts.isEmpty ? 0 : Self.hasReceipts)
                    | (index + 1 < list.count ? Self.hasMore : 0))
            version.ballot.encode(into: &bytes)
            if !version.receipts.isEmpty { bytes.appendSized(version.receipts) }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        var (flags, leastScope) = (Self.hasMore, UInt8(0))
        while flags & Self.hasMore != 0 {
            flags = try reader.readByte()
            let (scope, ballot) = (
                flags & ~(Self.hasMore | Self.hasReceipts), try Ballot(from: &reader)
            )
            let receipts = flags & Self.hasReceipts == 0 ? [] : try reader.readSized()
            guard scope >= leastScope, !ballot.isZero,
                receipts.isEmpty == (flags & Self.hasReceipts == 0)
            else {
                throw .invalid("version of an object")
            }
            raise(to: Version(scope: scope, ballot: ballot, receipts: receipts))
            leastScope = scope + 1
        }
    }
}
