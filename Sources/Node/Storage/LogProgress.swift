internal import Glibc

/// How far this process is with reading the log of a database that it opens.
///
/// RocksDB does not tell. But it reads one file after the other, and the system knows where a
/// process is in its files.
public struct LogProgress: Sendable, Equatable {
    public let readBytes: UInt64
    public let bytes: UInt64

    /// Nil where there is no log, or none of it is being read.
    public static func current(of directory: String) -> LogProgress? {
        let files = LogFile.all(in: directory)
        guard let open = openFile(files, in: directory) else { return nil }
        let before = files.prefix { $0.number < open.number }.reduce(0) { $0 + $1.size }
        return LogProgress(
            readBytes: before + open.position, bytes: files.reduce(0) { $0 + $1.size })
    }

    /// The last of the files that this process has open, and where in it it is.
    private static func openFile(
        _ files: [LogFile], in directory: String
    ) -> (number: UInt64, position: UInt64)? {
        var found: (number: UInt64, position: UInt64)?
        for (name, _) in DataDirectory.files("/proc/self/fd", suffix: "") {
            guard let target = link("/proc/self/fd/" + name),
                let file = files.last(where: { target.hasSuffix($0.path(in: "")) }),
                file.number >= found?.number ?? 0
            else { continue }
            // The first line is `pos:`, a tab and the offset.
            let line = DataDirectory.text(of: "/proc/self/fdinfo/" + name)
            let position = UInt64(line.drop { !$0.isNumber }) ?? 0
            found = (file.number, position)
        }
        return found
    }

    private static func link(_ path: String) -> String? {
        var target = [UInt8](repeating: 0, count: Int(PATH_MAX))
        let count = unsafe target.withUnsafeMutableBytes { bytes in
            unsafe bytes.baseAddress.map {
                unsafe readlink(path, $0.assumingMemoryBound(to: CChar.self), bytes.count)
            } ?? 0
        }
        return count > 0 ? String(decoding: target.prefix(count), as: UTF8.self) : nil
    }
}
