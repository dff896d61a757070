internal import MartletEssentials
internal import MartletRESP

/// Numbers a list of commands and finds them by name, by open addressing over packed names.
struct CommandIndex: Sendable {
    struct Slot: Sendable {
        var name = Keyword.none
        /// Where the key is if the command runs on a single key.
        var keyIndex = 1
        var id = CommandID(index: 0)
        var shortcut = Shortcut.none
    }

    /// The commands that are parsed without their spec.
    enum Shortcut: Sendable { case none, get, set }

    private static let nameSizeMax = 32

    /// Commands and subcommands, indexed by `CommandID`.
    private(set) var specs: [CommandSpec] = []
    /// Whether it is for clients, who cannot name internal commands.
    let hidesInternal: Bool
    private var slots: [Slot]
    /// The few commands whose names do not fit a `Keyword`.
    private var longNames: [[UInt8]: Slot] = [:]

    /// - Parameter hidesInternal: whether internal commands are numbered but cannot be found.
    init(_ commands: [CommandSpec], hidesInternal: Bool = false) {
        self.hidesInternal = hidesInternal
        // At least four slots per command, so that most names are found with one probe.
        let sizeLog2 = Int.bitWidth - (4 * commands.count).leadingZeroBitCount
        slots = [Slot](repeating: Slot(), count: 1 << sizeLog2)
        for var spec in commands {
            spec.id = CommandID(index: specs.count)
            for index in spec.subcommands.indices {
                spec.subcommands[index].id = CommandID(index: specs.count + 1 + index)
                let name = spec.subcommands[index].lastName
                invariant(name.utf8.count <= Keyword.sizeMax, "'\(name)' is too long")
            }
            specs += [spec] + spec.subcommands
            if !spec.isInternal || !hidesInternal { insert(spec) }
        }
    }

    private mutating func insert(_ spec: CommandSpec) {
        invariant(spec.name.utf8.count <= Self.nameSizeMax, "'\(spec.name)' is too long")
        invariant(find(ArgumentList([spec.name]), at: 0) == nil, "'\(spec.name)' has two specs")
        let slot = Slot(
            name: Keyword(stringLiteral: spec.name),
            keyIndex: ([spec] + spec.subcommands).compactMap(\.keyIndex).first ?? 1, id: spec.id,
            shortcut: spec.name == "get" ? .get : spec.name == "set" ? .set : .none)
        guard slot.name != .none else { return longNames[Array(spec.name.utf8)] = slot }
        var index = Self.hash(slot.name) & (slots.count - 1)
        while slots[index].name != .none { index = (index + 1) & (slots.count - 1) }
        slots[index] = slot
    }

    /// Finds the command whose name is the argument at `index`.
    @inline(__always)
    func find(_ arguments: some RequestArguments, at index: Int) -> Slot? {
        let name = arguments.keyword(index)
        guard name == .none else { return find(name) }
        guard arguments.argumentSize(index) <= Self.nameSizeMax else { return nil }
        return find(longName: arguments.argument(index))
    }

    @inline(never)
    private func find(longName: [UInt8]) -> Slot? {
        longNames[longName.map { $0 &- UInt8(ascii: "A") < 26 ? $0 | 0x20 : $0 }]
    }

    func find(_ name: Keyword) -> Slot? {
        var index = Self.hash(name)
        while true {
            let slot = slots[index & (slots.count &- 1)]
            guard slot.name != .none else { return nil }
            if slot.name == name { return slot }
            index &+= 1
        }
    }

    /// Fibonacci hashing: the high bits of a product with the golden ratio.
    private static func hash(_ name: Keyword) -> Int {
        let mixed = (name.low ^ (name.high &* 0xD6E8_FEB8_6659_FD93)) &* 0x9E37_79B9_7F4A_7C15
        return Int(truncatingIfNeeded: mixed >> 48)
    }
}
