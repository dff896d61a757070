public import MartletObjects

/// Builds a `RESTORE` payload for a given server version, from the parts of a value.
public struct DumpPayloadWriter: Sendable {
    private let outline: ValueOutline
    private let version: RDBVersion
    private let listpacks: ListpackFormat
    private var bytes: [UInt8] = []

    /// Hash field expiries are left out unless `version.hasFieldExpiry`.
    public init(_ outline: ValueOutline, version: RDBVersion, listpacks: ListpackFormat) {
        (self.outline, self.version, self.listpacks) = (outline, version, listpacks)
    }

    /// Call for all parts of the outline in turn.
    public mutating func append(_ part: Value, at index: Int) {
        let type = part.typeCode(in: version, partOf: outline)
        if index == 0 { bytes.append(type.rawValue) }
        bytes.appendRDB(part, at: index, of: outline, as: type, listpacks: listpacks)
    }

    public consuming func finish() -> [UInt8] {
        DumpPayload.appendFooter(version, to: &bytes)
        return bytes
    }
}
