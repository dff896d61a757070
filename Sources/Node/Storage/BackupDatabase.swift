internal import Glibc
internal import MartletCRocksDBEvents
public import MartletRecords

/// The files of one member's backup, wherever they are stored. For one thread at a time.
public struct BackupFiles {
    public typealias Reading = (_ file: String, Range<Int>) throws(StorageError) -> [UInt8]

    /// What errors call it.
    public let title: String
    public let sizes: [String: Int]
    public var read: Reading

    public init(_ title: String, sizes: [String: Int], read: @escaping Reading) {
        (self.title, self.sizes, self.read) = (title, sizes, read)
    }
}

/// One member's backup, opened in place as a read-only database. For one thread at a time.
@safe public final class BackupDatabase {

    /// What the C functions get in place of closures.
    private final class Callbacks {
        let read: BackupFiles.Reading
        var visit: (Record) -> Bool = { _ in false }
        var failure: StorageError?

        init(_ read: @escaping BackupFiles.Reading) { self.read = read }

        static func at(_ context: UnsafeMutableRawPointer?) -> Callbacks {
            guard let context = unsafe context else { fatalError("a callback has no context") }
            return unsafe Unmanaged.fromOpaque(context).takeUnretainedValue()
        }
    }

    /// What errors call it.
    public let title: String
    private let callbacks: Callbacks
    private let pointer: OpaquePointer

    /// Reads its MANIFEST and WAL.
    public init(_ files: BackupFiles) throws(StorageError) {
        (title, callbacks) = (files.title, Callbacks(files.read))
        unsafe pointer = martlet_reader_create(Unmanaged.passUnretained(callbacks).toOpaque()) {
            context, name, offset, size, bytes in
            guard let name = unsafe name, size > 0 else { return true }
            let callbacks = unsafe Callbacks.at(context)
            do throws(StorageError) {
                if let failure = callbacks.failure { throw failure }
                let found = try callbacks.read(
                    unsafe String(cString: name), Int(offset)..<Int(offset) + size)
                unsafe bytes?.copyMemory(from: found, byteCount: min(size, found.count))
            } catch {
                callbacks.failure = error
            }
            return callbacks.failure == nil
        }
        for (name, size) in files.sizes {
            unsafe martlet_reader_add_file(pointer, name, UInt64(size))
        }
        unsafe try check(martlet_reader_open(pointer))
        if let version = try self.read(FormatVersion.key, from: .meta).map(FormatVersion.decode),
            version > FormatVersion.current
        {
            throw .refused(
                reason: "\(title) was made by a later release, with format version \(version)")
        }
    }

    deinit { unsafe martlet_reader_destroy(pointer) }

    /// Visits the records from `start` on, until `visit` returns false.
    public func scan(_ family: Family, from start: [UInt8], _ visit: (Record) -> Bool)
        throws(StorageError)
    {
        let defect: StatusPointer = withoutActuallyEscaping(visit) { visit in
            callbacks.visit = visit
            defer { callbacks.visit = { _ in false } }
            return unsafe martlet_reader_scan(
                pointer, family.name, start, start.count,
                Unmanaged.passUnretained(callbacks).toOpaque()
            ) { context, key, keySize, value, valueSize in
                unsafe Callbacks.at(context).visit(
                    Record(
                        key: [UInt8](UnsafeRawBufferPointer(start: key, count: keySize)),
                        value: [UInt8](UnsafeRawBufferPointer(start: value, count: valueSize))))
            }
        }
        unsafe try check(defect)
    }

    /// An error of `visit` ends it.
    public func forEachRecord(
        _ visit: (Family, _ key: [UInt8], _ value: [UInt8]) throws(StorageError) -> Void
    ) throws(StorageError) {
        for family in Family.allCases {
            var failure: StorageError?
            try scan(family, from: []) { record in
                do throws(StorageError) { try visit(family, record.key, record.value) } catch {
                    failure = error
                }
                return failure == nil
            }
            if let failure { throw failure }
        }
    }

    public func read(_ key: [UInt8], from family: Family) throws(StorageError) -> [UInt8]? {
        var value: [UInt8]?
        try scan(family, from: key) { record in
            if record.key == key { value = record.value }
            return false
        }
        return value
    }

    private func check(_ defect: StatusPointer) throws(StorageError) {
        let status = unsafe RocksDBStatus(taking: defect)
        if let failure = callbacks.failure.take() { throw failure }
        if let status { throw .corrupt(reason: "\(title): \(status.text)") }
    }

    /// Exactly these bytes of a local file.
    public static func read(_ path: String, _ range: Range<Int>) throws(StorageError) -> [UInt8] {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .io(reason: DataDirectory.failure("open", path)) }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(range.count)
        var piece = [UInt8](repeating: 0, count: min(range.count, CPUYield.pieceSize))
        while case let size = min(piece.count, range.count - bytes.count), size > 0 {
            let count = unsafe pread(descriptor, &piece, size, range.lowerBound + bytes.count)
            guard count >= 0 else { throw .io(reason: DataDirectory.failure("read", path)) }
            guard count > 0 else { throw .corrupt(reason: "\(path) is truncated") }
            bytes += piece[..<count]
            CPUYield.afterPiece()
        }
        return bytes
    }
}
