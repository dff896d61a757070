// Decodes the replies of stream commands, in both their RESP2 and their RESP3 shapes.

extension Response {
    func streamID() throws -> StreamID { try existingValue(StreamID.self) }

    func streamEntries() throws -> [StreamEntry] {
        try list { entry in
            let parts = try entry.parts(2)
            let fields = try parts[1].optional { try $0.fields([UInt8].self) }
            return StreamEntry(id: try parts[0].streamID(), fields: fields ?? [])
        }
    }

    /// The reply of `XREAD` or `XREADGROUP`.
    func entriesByStream() throws -> [Key: [StreamEntry]] {
        let streams = try optional {
            try $0.pairs { (try $0.existingValue(Key.self), try $1.streamEntries()) }
        }
        return Dictionary(streams ?? []) { first, _ in first }
    }

    /// One field of an `XINFO` reply.
    func field(_ name: String) throws -> Response {
        guard let value = (items.map(Response.map) ?? self)[name] else {
            throw ClientError.unexpected("no field '\(name)'")
        }
        return value
    }
}
