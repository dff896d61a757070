internal import MartletEssentials

/// A command's or subcommand's index in the command table.
///
/// The numbers are dense, so they can index arrays. They differ between builds: commands are
/// stored and sent by name.
public struct CommandID: Hashable, Sendable, CaseIterable, CustomStringConvertible {
    public let rawValue: UInt16

    public static let allCases = CommandTable.peerIndex.specs.map(\.id)

    init(index: Int) { rawValue = UInt16(index) }

    /// Looks up `get` or `client|id`, for a constant next to the spec. The command must exist.
    public init(named name: String) {
        let spec = CommandTable.peerIndex.specs.first { $0.name == name }
        invariant(spec != nil, "the command table has no '\(name)'")
        rawValue = spec?.id.rawValue ?? 0
    }

    public var description: String { CommandTable.spec(self).name }
}
