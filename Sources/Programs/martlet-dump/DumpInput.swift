internal import MartletCZlib
internal import MartletPlatform

/// The bytes of a file or pipe that holds dumps, with gzip members decompressed.
///
/// A gzip member may begin where a dump begins and where another member ends, so plain and
/// compressed dumps can be concatenated in any order.
struct DumpInput {
    static let gzipMagic: [UInt8] = [0x1F, 0x8B]
    private static let chunkSize = 64 << 10

    let file: SequentialFile
    /// Read from the file and not yet consumed.
    private var pending: ArraySlice<UInt8> = []
    /// Nil outside a gzip member.
    private var member: GzipMember?
    private var mayBeginMember = false
    /// Returned by `peek` and not yet read.
    private var peeked: [UInt8] = []

    init(_ file: SequentialFile) { self.file = file }

    /// Opens a file that may be compressed from its start.
    init(reading path: String) throws {
        self.init(try SequentialFile(path, for: .reading))
        expectDump()
    }

    /// The next bytes, which the following `read` must include.
    mutating func peek(_ count: Int) throws -> [UInt8] {
        peeked = try read(count)
        return peeked
    }

    /// Looks for a gzip header before the next byte.
    mutating func expectDump() { mayBeginMember = true }

    /// The next bytes; fewer only at the end. Memory is allocated as they arrive.
    mutating func read(_ count: Int) throws -> [UInt8] {
        var bytes = peeked
        peeked = []
        while bytes.count < count {
            if member == nil, mayBeginMember {
                if pending.count < Self.gzipMagic.count {
                    pending = ArraySlice(pending + (try file.read(Self.gzipMagic.count)))
                }
                if pending.starts(with: Self.gzipMagic) { member = try GzipMember() }
            }
            mayBeginMember = false
            let wanted = count - bytes.count
            guard let member else {
                bytes += pending.prefix(wanted)
                pending = pending.dropFirst(wanted)
                return bytes + (try file.read(count - bytes.count))
            }
            if pending.isEmpty { pending = try file.read(Self.chunkSize)[...] }
            let isAtEnd = pending.isEmpty
            let piece = try member.inflate(&pending, countMax: min(wanted, Self.chunkSize))
            bytes += piece
            if member.isFinished {
                (self.member, mayBeginMember) = (nil, true)
            } else if isAtEnd, piece.isEmpty {
                throw Failure.failed("the gzip stream is truncated")
            }
        }
        return bytes
    }
}

/// The decompression of one gzip member, including the check of its CRC and length.
@safe private final class GzipMember {
    /// The largest window, plus 16 to require a gzip header.
    private static let windowBits: Int32 = 15 + 16

    /// zlib keeps a pointer to it, so it must not move.
    private let stream: UnsafeMutablePointer<z_stream>
    private(set) var isFinished = false

    init() throws {
        unsafe stream = .allocate(capacity: 1)
        unsafe stream.initialize(to: z_stream())
        let size = Int32(unsafe MemoryLayout<z_stream>.size)
        guard unsafe inflateInit2_(stream, Self.windowBits, ZLIB_VERSION, size) == Z_OK else {
            throw Failure.failed("zlib cannot be initialized")
        }
    }

    deinit {
        unsafe inflateEnd(stream)
        unsafe stream.deallocate()
    }

    /// Consumes some of `input` and returns at most `countMax` decompressed bytes.
    func inflate(_ input: inout ArraySlice<UInt8>, countMax: Int) throws -> [UInt8] {
        var output = [UInt8](repeating: 0, count: countMax)
        let status = unsafe input.withUnsafeBufferPointer { input in
            unsafe output.withUnsafeMutableBufferPointer { output in
                unsafe stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress)
                unsafe stream.pointee.avail_in = UInt32(input.count)
                unsafe stream.pointee.next_out = output.baseAddress
                unsafe stream.pointee.avail_out = UInt32(output.count)
                return unsafe MartletCZlib.inflate(stream, Z_NO_FLUSH)
            }
        }
        // Z_BUF_ERROR only asks for more input.
        guard [Z_OK, Z_STREAM_END, Z_BUF_ERROR].contains(status) else {
            let reason = unsafe stream.pointee.msg.map { unsafe String(cString: $0) }
            throw Failure.failed("the gzip stream is corrupt (\(reason ?? "zlib error \(status)"))")
        }
        isFinished = status == Z_STREAM_END
        input = input.suffix(Int(unsafe stream.pointee.avail_in))
        output.removeLast(Int(unsafe stream.pointee.avail_out))
        return output
    }
}
