internal import MartletEssentials
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// A collection of any size, as a sequence of parts (see `ValueOutline`).
///
/// The last part is in memory, and the others are in a temporary file. So a key is known to be
/// complete before any of it is written to a dump or a cluster, and can be sent more than once.
final class SpooledValue {
    private(set) var outline = ValueOutline()
    private(set) var last: Value?
    /// The sums of `Value.size` and of `Value.length`.
    private(set) var size = 0
    private(set) var length = 0
    private var file: SequentialFile?

    init(_ whole: Value? = nil) { if let whole { hold(whole) } }

    private func hold(_ part: Value) {
        outline.add(part)
        (last, size, length) = (part, size + part.size, length + part.length)
    }

    func append(_ part: Value) throws {
        if let last {
            if file == nil { file = try .temporary() }
            let payload = DumpPayload.encode(last)
            var head: [UInt8] = []
            head.appendBigEndian(UInt64(payload.count))
            try file?.write(head + payload)
        }
        hold(part)
    }

    /// Passes each part and its index to `body`.
    func forEachPart(_ body: (Value, Int) async throws -> Void) async throws {
        if let file {
            try file.rewind()
            for index in 0..<outline.partCount - 1 {
                var head = ByteReader(try file.read(8))
                let payload = try file.read(Int(clamping: head.readBigEndian(UInt64.self)))
                try await body(DumpPayload.decode(payload, sizeMax: .max), index)
            }
        }
        if let last { try await body(last, outline.partCount - 1) }
    }
}

extension SequentialFile {
    /// A file without a name, in `TMPDIR`.
    static func temporary() throws -> SequentialFile {
        let directory = ProgramEnvironment.all["TMPDIR"] ?? "/var/tmp"
        let path = "\(directory)/martlet-dump-\(UInt64.random(in: 0 ... .max))"
        return try SequentialFile(path, for: .temporary)
    }
}
