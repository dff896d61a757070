/// A proposal that a replica has accepted, and does not know to be chosen.
public struct AcceptedProposal: Sendable, Equatable {
    public let ballot: Ballot
    /// See `Versions`.
    public let scope: UInt8
    public let record: [UInt8]

    public init(ballot: Ballot, scope: UInt8, record: [UInt8]) {
        (self.ballot, self.scope, self.record) = (ballot, scope, record)
    }

    /// On disk and on the wire: the ballot, the scope (a byte) and the record.
    public func encode(into bytes: inout [UInt8]) {
        ballot.encode(into: &bytes)
        bytes.append(scope)
        bytes.appendSized(record)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            ballot: try Ballot(from: &reader), scope: try reader.readByte(),
            record: try reader.readSized())
    }
}
