public import MartletCommands

/// Which keys a selector may read and write.
struct KeyPatterns: Sendable {
    struct Rights: OptionSet, Sendable {
        let rawValue: UInt8

        static let read = Rights(rawValue: 1)
        static let write = Rights(rawValue: 2)
        static let both: Rights = [.read, .write]

        /// A command that touches only metadata, such as `EXISTS`, needs any pattern that matches.
        static func needed(for access: KeyAccess) -> Rights {
            var rights: Rights = access.contains(.access) ? .read : []
            if access.writes { rights.insert(.write) }
            return rights
        }
    }

    private(set) var patterns: [(glob: Glob, rights: Rights)] = []
    /// `~*`.
    private(set) var allowsAll = false

    static let all = KeyPatterns(patterns: [(Glob("*"), .both)], allowsAll: true)

    var words: [[UInt8]] {
        patterns.map { glob, rights in
            [UInt8](rights == .both ? "~" : rights == .read ? "%R~" : "%W~") + glob.pattern
        }
    }

    var readable: [Glob] { patterns.filter { $0.rights.contains(.read) }.map(\.glob) }

    func allows(_ key: [UInt8], _ rights: Rights) -> Bool {
        patterns.contains { $0.rights.isSuperset(of: rights) && $0.glob.grants(key) }
    }

    func allowsEveryKey(_ rights: Rights) -> Bool {
        patterns.contains { $0.rights.isSuperset(of: rights) && $0.glob.matchesAll }
    }

    func allowsAll(withPrefix prefix: [UInt8], _ rights: Rights) -> Bool {
        patterns.contains {
            $0.rights.isSuperset(of: rights) && $0.glob.endsWithStar && $0.glob.grants(prefix)
        }
    }

    /// Applies `~pattern`, `%R~pattern`, `%W~pattern` or `%RW~pattern`.
    mutating func add(_ rule: [UInt8]) throws(RuleError) {
        guard !allowsAll else { throw .patternAfterAllKeys }
        guard let tilde = rule.firstIndex(of: UInt8(ascii: "~")), !rule.hasSpaceOrNull else {
            throw .syntax
        }
        var rights: Rights = tilde == 0 ? .both : []
        for letter in rule[..<tilde].dropFirst() {
            switch letter.character {
            case "r", "R": rights.insert(.read)
            case "w", "W": rights.insert(.write)
            default: throw .syntax
            }
        }
        guard !rights.isEmpty else { throw .syntax }
        let glob = Glob(Array(rule[(tilde + 1)...]))
        guard glob.isBounded else { throw .patternTooLong }
        if let index = patterns.firstIndex(where: { $0.glob.pattern == glob.pattern }) {
            rights.formUnion(patterns[index].rights)
            patterns[index].rights = rights
        } else {
            patterns.append((glob, rights))
        }
        if rights == .both, glob.pattern == [UInt8]("*") { self = .all }
    }
}

/// The keys that a command which lists keys may show to a user.
public struct KeyFilter: Sendable {
    public let globs: [Glob]

    public func shows(_ key: [UInt8]) -> Bool { globs.contains { $0.grants(key) } }

    /// Whether one pattern shows every key with the prefix.
    public func showsAll(withPrefix prefix: [UInt8]) -> Bool {
        globs.contains { $0.endsWithStar && $0.grants(prefix) }
    }
}
