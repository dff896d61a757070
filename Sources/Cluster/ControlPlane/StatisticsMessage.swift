internal import MartletEssentials

/// A request for a member's statistics, or the response to it. Only the admin port uses them.
///
/// On the wire, inside `ControlMessage.statistics`. Never reorder or reuse the kinds.
///
///     u8  kind, then
///     1 request    varint id
///     2 response   varint id of the request, statistics (varint length, a JSON object)
public enum StatisticsMessage: Sendable, Equatable {
    case request(id: UInt64)
    case response(id: UInt64, json: [UInt8])

    /// Statistics take about 2 KiB. Each list in them is bounded, to well below this in all.
    public static let jsonBytesMax = 32 << 10

    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .request(let id):
            bytes.append(1)
            bytes.appendVarint(id)
        case .response(let id, let json):
            bytes.append(2)
            bytes.appendVarint(id)
            bytes.appendSized(json)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.readByte() {
        case 1: self = .request(id: try reader.readVarint())
        case 2:
            let id = try reader.readVarint()
            self = .response(id: id, json: try reader.readSized(max: Self.jsonBytesMax))
        case let kind: throw .invalid("statistics message kind \(kind)")
        }
    }
}
