public import MartletEssentials
internal import MartletHashing
internal import MartletScriptInterface

/// The libraries of functions: a last-writer-wins map by name, with tombstones and a flush
/// timestamp. Every node has all of it, and a change is a small catalog that is merged into it.
///
/// Timestamps are microseconds of the cluster clock.
///
/// Invariant: every entry is newer than `flushStamp`.
public struct FunctionCatalog: Sendable {
    /// What `FUNCTION LIST` shows, so that neither it nor a merge has to run Lua.
    struct Function {
        let name: String
        let description: [UInt8]?
        let flags: ScriptFlags
    }

    public struct Entry: Sendable {
        public let name: String
        let stamp: UInt64
        /// Empty in a tombstone.
        var code: [UInt8] = []
        var functions: [Function] = []
        /// Nil until this node has loaded the code.
        var loaded: Library?
        /// Whether a client of this node has asked for this state. Neither stored nor sent.
        var isRequestedHere = false

        /// Breaks a tie in the same way on every node.
        fileprivate func supersedes(_ other: Entry) -> Bool {
            stamp == other.stamp ? other.code.lexicographicallyPrecedes(code) : stamp > other.stamp
        }
    }

    /// The whole catalog is one record on the disk, and one message.
    static let sizeMax = 8 << 20
    static let librariesMax = 1024
    /// Older ones are dropped, so a node that has missed this many deletions may undo one.
    private static let tombstonesMax = 4096

    private(set) var flushStamp: UInt64 = 0
    private var entries: [String: Entry] = [:]
    /// The library of each function, by its name in lower case. If libraries that were loaded
    /// concurrently share a name, the newest has it.
    private var owners: [String: String] = [:]
    /// Equal for equal catalogs, and 0 for one that was never changed.
    public private(set) var digest: UInt64 = 0

    public init() {}

    /// In the order of their names.
    public var libraries: [Entry] {
        entries.values.filter { !$0.code.isEmpty }.sorted { $0.name < $1.name }
    }
    public var functionCount: Int { owners.count }
    private var newestStamp: UInt64 { entries.values.reduce(flushStamp) { max($0, $1.stamp) } }

    /// - Parameter name: in lower case.
    func library(ofFunction name: String) -> Entry? { owners[name].flatMap { entries[$0] } }

    mutating func noteLoaded(_ library: Library) {
        if entries[library.name]?.code == library.code { entries[library.name]?.loaded = library }
    }

    public mutating func merge(_ other: FunctionCatalog) {
        flushStamp = max(flushStamp, other.flushStamp)
        entries.merge(other.entries) { own, new in
            var winner = new.supersedes(own) ? new : own
            if own.code == new.code {
                winner.isRequestedHere = own.isRequestedHere || new.isRequestedHere
            }
            return winner
        }
        var sorted = entries.values.filter { $0.stamp > flushStamp }
            .sorted { ($0.stamp, $0.name) < ($1.stamp, $1.name) }
        var excess = sorted.count { $0.code.isEmpty } - Self.tombstonesMax
        sorted.removeAll { entry in
            guard entry.code.isEmpty else { return false }
            excess -= 1
            return excess >= 0
        }
        (entries, owners) = ([:], [:])
        var summary: [UInt8] = []
        summary.appendBigEndian(flushStamp)
        for entry in sorted {
            entries[entry.name] = entry
            for function in entry.functions { owners[function.name.lowercased()] = entry.name }
            summary.appendSized(entry.name)
            summary.appendBigEndian(entry.stamp)
            summary.appendBigEndian(xxh3(entry.code))
        }
        digest = newestStamp == 0 ? 0 : xxh3(summary)
    }

    // MARK: Changes

    /// What happens to the libraries that exist when others are loaded.
    enum Policy {
        /// `add` is `append` for `FUNCTION LOAD`, whose error text differs.
        case add, append, replace, flush
    }

    /// The change that loads `added`. With `.flush` and no libraries it is `FUNCTION FLUSH`.
    ///
    /// - Parameter mayRepeat: whether a change that another node has made succeeds once here too.
    func loading(_ added: [Library], _ policy: Policy, mayRepeat: Bool = false, nowUs: UInt64)
        throws(ScriptFailure)
        -> FunctionCatalog
    {
        var change = FunctionCatalog()
        let stamp = max(nowUs, newestStamp + 2)
        if policy == .flush { change.flushStamp = stamp - 1 }
        var kept = policy == .flush ? [] : libraries
        for library in added {
            let exists =
                policy != .replace
                && kept.contains {
                    $0.name == library.name
                        && (!mayRepeat || $0.isRequestedHere || $0.code != library.code)
                }
            guard !exists, change.entries[library.name] == nil else {
                let shown = policy == .add ? "'\(library.name)'" : library.name
                throw ScriptFailure("ERR Library \(shown) already exists")
            }
            change.entries[library.name] = Entry(
                name: library.name, stamp: stamp, code: library.code,
                functions: library.functions.map {
                    Function(name: $0.name, description: $0.description, flags: $0.flags)
                }, loaded: library, isRequestedHere: true)
        }
        kept.removeAll { change.entries[$0.name] != nil }
        var names = Set(kept.flatMap(\.functions).map { $0.name.lowercased() })
        for function in added.flatMap(\.functions)
        where !names.insert(function.name.lowercased()).inserted {
            throw ScriptFailure("ERR Function \(function.name) already exists")
        }
        let all = kept + change.entries.values
        guard all.count <= Self.librariesMax, all.reduce(0, { $0 + $1.size }) <= Self.sizeMax else {
            throw Self.full
        }
        return change
    }

    static let full = ScriptFailure(
        "ERR at most \(librariesMax) libraries of \(sizeMax) bytes together can be loaded")

    /// The change that deletes a library.
    func deleting(_ name: String, mayRepeat: Bool = false, nowUs: UInt64) throws(ScriptFailure)
        -> FunctionCatalog
    {
        guard let entry = entries[name], !entry.code.isEmpty || mayRepeat && !entry.isRequestedHere
        else {
            throw ScriptFailure("ERR Library not found")
        }
        var change = FunctionCatalog()
        change.entries[name] = Entry(
            name: name, stamp: max(nowUs, newestStamp + 1), isRequestedHere: true)
        return change
    }

    // MARK: Encoding
    //
    //     newest timestamp (8, big-endian), flush timestamp (8, big-endian), and for each entry:
    //         name (sized), timestamp (8, big-endian), code (sized), number of functions (varint),
    //         and for each: name (sized), flags (1), 1 and a description (sized) or 0
    //
    // On disk. Never reorder or reuse. The first field lets salvage pick the newer of two records.

    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(newestStamp)
        bytes.appendBigEndian(flushStamp)
        for (_, entry) in entries.sorted(by: {
            $0.value.name.lexicographicallyPrecedes($1.value.name)
        }) {
            bytes.appendSized(entry.name)
            bytes.appendBigEndian(entry.stamp)
            bytes.appendSized(entry.code)
            bytes.appendVarint(UInt64(entry.functions.count))
            for function in entry.functions {
                bytes.appendSized(function.name)
                bytes += [function.flags.rawValue, function.description == nil ? 0 : 1]
                if let description = function.description { bytes.appendSized(description) }
            }
        }
        return bytes
    }

    /// Returns a change: only `merge` builds the index and the digest.
    public init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes)
        try reader.skip(8)
        flushStamp = try Self.readStamp(&reader)
        while !reader.isAtEnd {
            var entry = try Entry(
                name: reader.readSizedString(), stamp: Self.readStamp(&reader),
                code: reader.readSized())
            for _ in 0..<(try reader.readCount(max: reader.remaining)) {
                let name = try reader.readSizedString()
                let flags = ScriptFlags(rawValue: try reader.readByte())
                let description = try reader.readByte() == 0 ? nil : try reader.readSized()
                entry.functions.append(Function(name: name, description: description, flags: flags))
            }
            entries[entry.name] = entry
        }
    }

    /// Leaves room for later timestamps.
    private static func readStamp(_ reader: inout ByteReader) throws(DecodingError) -> UInt64 {
        min(try reader.readBigEndian(UInt64.self), UInt64(Int64.max))
    }
}

extension FunctionCatalog.Entry {
    /// A short library can generate long names and descriptions.
    fileprivate var size: Int {
        functions.reduce(code.count) { $0 + $1.name.utf8.count + ($1.description?.count ?? 0) }
    }
}
