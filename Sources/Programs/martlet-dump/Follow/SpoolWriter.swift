internal import MartletEssentials
internal import MartletHashing
internal import MartletPlatform

/// A piece of the stream, as it arrived. On disk, with little-endian numbers:
///
///     size (4), arrival time in ms (8), bytes, XXH3 of all before (8)
struct SpoolFrame {
    private static let (headSize, checksumSize) = (12, 8)

    let arrivalMs: UInt64
    let bytes: [UInt8]

    var encodedSize: Int { Self.headSize + bytes.count + Self.checksumSize }

    var encoded: [UInt8] {
        var all: [UInt8] = []
        all.appendLittleEndian(UInt32(bytes.count))
        all.appendLittleEndian(arrivalMs)
        all += bytes
        all.appendLittleEndian(xxh3(all))
        return all
    }

    /// Nil at the end of the file, and if the frame is incomplete or corrupt.
    static func read(from file: SequentialFile) throws -> SpoolFrame? {
        let head = try file.read(headSize)
        guard head.count == headSize else { return nil }
        var reader = ByteReader(head)
        let size = Int(try reader.readLittleEndian(UInt32.self))
        guard size <= Feed.chunkSizeMax else { return nil }
        let rest = try file.read(size + checksumSize)
        let frame = SpoolFrame(
            arrivalMs: try reader.readLittleEndian(), bytes: Array(rest.prefix(size)))
        return frame.encoded == head + rest ? frame : nil
    }
}

/// Writes a shard's snapshot, and its stream as segments of `SpoolFrame`s. Confined to the
/// receiver's thread.
final class SpoolWriter {
    private let feed: Feed
    private let segmentSizeMax: Int
    private var generation: Int
    private var file: SequentialFile?
    private var fileSize = 0
    private var lastArrivalMs: UInt64?
    /// The offset after the last byte of the stream.
    private(set) var offset: Int

    /// Continues after the last complete frame of an earlier run.
    init(_ feed: Feed) throws {
        let shard = feed.shard
        (self.feed, generation, offset) = (feed, shard.generation, shard.snapshotOffset)
        segmentSizeMax = min(16 << 20, feed.sizeMax / 8)
        try removeFiles(except: shard.hasSnapshot ? generation : nil)
        let prefix = "\(shard.number).\(generation)."
        let names = try FileSystem.names(in: feed.spool.directory).filter { $0.hasPrefix(prefix) }
        let segments = names.compactMap { Int($0.dropFirst(prefix.count)) }.sorted()
        if let last = segments.last {
            let file = try SequentialFile(feed.segmentPath(generation, at: last), for: .continuing)
            offset = last
            while let frame = try SpoolFrame.read(from: file) {
                (offset, fileSize) = (offset + frame.bytes.count, fileSize + frame.encodedSize)
                lastArrivalMs = frame.arrivalMs
            }
            try file.truncate(to: fileSize)
            try file.synchronize()
            self.file = file
        }
        let size = names.compactMap { FileSystem.size(of: feed.spool.path($0)) }.reduce(0, +)
        feed.update {
            ($0.generation, $0.segments, $0.spoolSize) = (generation, segments, size)
            $0.received = shard.hasSnapshot ? offset : nil
        }
    }

    private func removeFiles(except generation: Int?) throws {
        try feed.spool.removeFiles { name in
            let numbers = name.split(separator: ".").map { Int($0) }
            return numbers.count == 3 && numbers[0] == feed.number && numbers[1] != nil
                && numbers[1] != generation
        }
    }

    func beginSnapshot(id: String, offset: Int) throws {
        (generation, self.offset, lastArrivalMs) = (generation + 1, offset, SystemClock.wallMs())
        try feed.state.update(shard: feed.number) {
            ($0.generation, $0.replicationID, $0.snapshotOffset) = (generation, id, offset)
            ($0.hasSnapshot, $0.gapMsMax, $0.staleKeys) = (false, 0, [])
        }
        feed.update {
            ($0.generation, $0.received, $0.segments, $0.spoolSize) = (generation, nil, [], 0)
            $0.needsSnapshot = false
        }
        feed.wakeApplier()
        try removeFiles(except: nil)
        file = try SequentialFile(feed.snapshotPath(generation), for: .creating)
    }

    func appendSnapshot(_ bytes: [UInt8]) throws {
        guard !feed.isFull else {
            throw Failure.failed(
                "the snapshot of \(feed.shard.primary) does not fit in its share of the spool, "
                    + "\(feed.sizeMax) bytes: raise --spool-max")
        }
        try write(bytes)
    }

    func endSnapshot() throws {
        try file.take()?.synchronize()
        try feed.state.update(shard: feed.number) { $0.hasSnapshot = true }
        try commit()
    }

    func appendStream(_ bytes: [UInt8]) throws {
        if file == nil || fileSize >= segmentSizeMax {
            try file?.synchronize()
            file = try SequentialFile(feed.segmentPath(generation, at: offset), for: .creating)
            fileSize = 0
            try FileSystem.synchronize(feed.spool.directory)
            feed.update { $0.segments.append(offset) }
        }
        let frame = SpoolFrame(arrivalMs: SystemClock.wallMs(), bytes: bytes)
        try write(frame.encoded)
        offset += bytes.count
        // In whole seconds, so that it is rarely saved.
        let gapMs = (Int(frame.arrivalMs) - Int(lastArrivalMs ?? frame.arrivalMs)) / 1000 * 1000
        if gapMs > 0 {
            try feed.state.update(shard: feed.number) { $0.gapMsMax = max($0.gapMsMax, gapMs) }
        }
        lastArrivalMs = frame.arrivalMs
    }

    private func write(_ bytes: [UInt8]) throws {
        try file?.write(bytes)
        fileSize += bytes.count
        feed.update { $0.spoolSize += bytes.count }
    }

    /// Makes the stream durable, and gives it to the applier.
    func commit() throws {
        guard feed.status.received != offset else { return }
        try file?.synchronize()
        feed.update { $0.received = offset }
        feed.wakeApplier()
    }
}

/// Reads the durable part of a shard's stream.
struct SpoolReader {
    private let feed: Feed
    private let generation: Int
    private let start: Int
    /// Of the next frame.
    private var offset: Int
    private var file: SequentialFile?

    init(_ feed: Feed, generation: Int, from start: Int) {
        (self.feed, self.generation, self.start) = (feed, generation, start)
        offset = feed.status.segments.last { $0 <= start } ?? min(start, feed.shard.snapshotOffset)
    }

    /// Nil if no more has arrived yet.
    mutating func next() throws -> SpoolFrame? {
        while offset < feed.status.received ?? 0 {
            let frame = try file.flatMap(SpoolFrame.read) ?? openSegment()
            let skipped = max(0, start - offset)
            offset += frame.bytes.count
            guard offset > start else { continue }
            return SpoolFrame(arrivalMs: frame.arrivalMs, bytes: Array(frame.bytes[skipped...]))
        }
        return nil
    }

    /// Returns its first frame.
    private mutating func openSegment() throws -> SpoolFrame {
        let path = feed.segmentPath(generation, at: offset)
        file = FileSystem.exists(path) ? try SequentialFile(path, for: .reading) : nil
        guard let frame = try file.flatMap(SpoolFrame.read) else {
            throw feed.spool.damage("the stream is missing or corrupt at offset \(offset)")
        }
        return frame
    }
}
