internal import Glibc
internal import MartletCRocksDBEvents

/// Reads one table file by itself, whether it is part of an open database or not.
@safe struct TableReader: ~Copyable {
    typealias Visit = (_ key: [UInt8], _ value: [UInt8]) -> Bool
    typealias VisitInPlace = (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool

    private let table: OpaquePointer

    /// Nil where it cannot be opened.
    init?(_ path: String) {
        var table: OpaquePointer?
        let defect = unsafe martlet_table_open(path, &table)
        defer { unsafe free(defect) }
        guard let table = unsafe table else { return nil }
        unsafe self.table = table
    }

    /// Why the file cannot be opened; nil if it can.
    static func defect(ofOpening path: String) -> String? {
        unsafe RocksDBStatus(taking: martlet_table_check(path, 0))?.text
    }

    deinit { unsafe martlet_table_close(table) }

    /// Calls `visit` for the newest record of each key that can be read, ascending, until it
    /// returns false.
    func readAll(
        from start: [UInt8], to end: [UInt8]?, _ visit: (_ key: [UInt8], _ value: [UInt8]) -> Bool
    ) {
        var from: [UInt8]? = start
        while let start = from {
            var last = start
            let defect = read(from: start) { key, value in
                if let end, !key.lexicographicallyPrecedes(end) { return false }
                last = key
                return visit(key, value)
            }
            guard defect != nil else { return }
            let next = KeyNumber(last).next(upTo: end.map { KeyNumber($0) } ?? KeyNumber(.max)) {
                self.defect(at: $0.key) == nil
            }
            from = next?.key
        }
    }

    /// What is wrong with the first record from `key` on, in RocksDB's words; nil for nothing.
    func defect(at key: [UInt8]) -> String? { read(from: key) { _, _ in false } }

    /// Returns the damage that was met before the table's end, or before `visit` returned false.
    func read(from start: [UInt8], _ visit: Visit) -> String? {
        readInPlace(from: start) { visit(Self.copy(of: $0), Self.copy(of: $1)) }
    }

    static func copy(of bytes: Span<UInt8>) -> [UInt8] {
        unsafe bytes.withUnsafeBufferPointer { unsafe Array($0) }
    }

    /// The same without copies.
    func readInPlace(from start: [UInt8], _ visit: VisitInPlace) -> String? {
        withoutActuallyEscaping(visit) { visit in
            let visitor = Visitor(visit)
            let defect = unsafe start.withUnsafeBytes { start in
                unsafe martlet_table_read(
                    table, start.baseAddress?.assumingMemoryBound(to: CChar.self), start.count,
                    Unmanaged.passUnretained(visitor).toOpaque()
                ) { context, key, keySize, value, valueSize in
                    guard let context = unsafe context else { return 0 }
                    let visitor = unsafe Unmanaged<Visitor>.fromOpaque(context)
                        .takeUnretainedValue()
                    let name = unsafe UnsafeRawBufferPointer(start: key, count: keySize)
                    let bytes = unsafe UnsafeRawBufferPointer(start: value, count: valueSize)
                    let goesOn = unsafe visitor.visit(
                        Span(_unsafeBytes: name), Span(_unsafeBytes: bytes))
                    return goesOn ? 1 : 0
                }
            }
            withExtendedLifetime(visitor) {}
            defer { unsafe free(defect) }
            return unsafe defect.map { unsafe String(cString: $0) }
        }
    }

    /// What a C function can be handed in place of a closure.
    private final class Visitor {
        let visit: VisitInPlace

        init(_ visit: @escaping VisitInPlace) { self.visit = visit }
    }
}
