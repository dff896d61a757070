internal import Glibc
internal import MartletEssentials

/// The database's list of its tables, as the file system shows it: a log of changes, in blocks like
/// the write-ahead log's (`LogWalk`).
///
/// RocksDB takes an end that cannot be read for one that was never written. Then it opens an
/// earlier state, and deletes the tables that came later.
struct ManifestFile: Hashable {
    let number: UInt64
    let size: UInt64

    private static let prefix = "MANIFEST-"
    private static let blockSize = 32 << 10
    private static let headerSize = 7

    var name: String {
        let digits = String(number)
        return Self.prefix + String(repeating: "0", count: max(0, 6 - digits.count)) + digits
    }

    /// The one that the database goes by; nil where there is none.
    static func current(in directory: String) -> ManifestFile? {
        let name = DataDirectory.text(of: directory + "/CURRENT")
        guard name.hasPrefix(prefix), let number = UInt64(name.dropFirst(prefix.count)),
            let size = DataDirectory.size(of: directory + "/" + name)
        else { return nil }
        return ManifestFile(number: number, size: size)
    }

    /// Up to where one record follows the other. Checksums are RocksDB's to look at.
    func readableSize(in directory: String) -> UInt64 {
        let descriptor = unsafe open(directory + "/" + name, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return 0 }
        defer { _ = close(descriptor) }
        var block = [UInt8](repeating: 0, count: Self.blockSize)
        var offset = 0
        while true {
            let count = unsafe block.withUnsafeMutableBytes { bytes in
                unsafe pread(descriptor, bytes.baseAddress, bytes.count, off_t(offset))
            }
            guard count > 0 else { return UInt64(offset) }
            var place = 0
            // The last bytes of a full block are left empty where no header fits in.
            while place + Self.headerSize <= count {
                let length = Int(block[place + 4]) | Int(block[place + 5]) << 8
                let end = place + Self.headerSize + length
                guard block[place + 6] != 0, end <= count else { return UInt64(offset + place) }
                place = end
            }
            guard count == Self.blockSize else { return UInt64(offset + place) }
            offset += count
        }
    }
}
