/// The list of the files that make up an AOF since Redis 7.
///
///     file appendonly.aof.2.base.rdb seq 2 type b
///     file "my log.aof.2.incr.aof" seq 2 type i
public enum AOFManifest {
    /// The names of the files to replay, in order: the base, then the increments.
    public static func fileNames(in manifest: [UInt8]) throws(RDBError) -> [String] {
        var (bases, increments) = ([String](), [String]())
        for line in manifest.split(whereSeparator: "\r\n".utf8.contains) {
            guard line.first != UInt8(ascii: "#"), case let words = try words(in: line),
                !words.isEmpty
            else { continue }
            func values(of field: String) -> [String] {
                stride(from: 1, to: words.count, by: 2).filter { words[$0 - 1] == field }
                    .map { words[$0] }
            }
            guard values(of: "file").count <= 1 else { throw .corrupt("a line lists two files") }
            guard let name = values(of: "file").first, !name.utf8.contains(UInt8(ascii: "/")) else {
                throw .corrupt("a line has no valid file name")
            }
            switch values(of: "type").first {
            case "b": bases.append(name)
            case "i": increments.append(name)
            // Replaced by a rewrite, and waiting to be deleted.
            case "h": break
            default: throw .corrupt("a line has no valid file type")
            }
        }
        guard bases.count <= 1 else { throw .corrupt("there are several base files") }
        let names = bases + increments
        guard !names.isEmpty else { throw .corrupt("no file is listed") }
        guard Set(names).count == names.count else { throw .corrupt("a file is listed twice") }
        return names
    }

    /// Words are separated by spaces. Redis puts unusual ones in double quotes, with C's escapes.
    private static func words(in line: ArraySlice<UInt8>) throws(RDBError) -> [String] {
        var (rest, isQuoted) = (line, false)
        var words: [[UInt8]] = [[]]
        while let byte = rest.popFirst() {
            switch Unicode.Scalar(byte) {
            case "\"": isQuoted.toggle()
            case "\\" where isQuoted: words[words.count - 1].append(try unescape(&rest))
            case " " where !isQuoted, "\t" where !isQuoted: words.append([])
            default: words[words.count - 1].append(byte)
            }
        }
        guard !isQuoted else { throw .corrupt("a quotation mark is missing") }
        return words.filter { !$0.isEmpty }.map { String(decoding: $0, as: UTF8.self) }
    }

    private static func unescape(_ rest: inout ArraySlice<UInt8>) throws(RDBError) -> UInt8 {
        guard let code = rest.popFirst() else { throw .corrupt("invalid escape") }
        guard code == UInt8(ascii: "x") else {
            // The control characters 7 to 13.
            return Array("abtnvfr".utf8).firstIndex(of: code).map { UInt8($0 + 7) } ?? code
        }
        guard let byte = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) else {
            throw .corrupt("invalid escape")
        }
        rest = rest.dropFirst(2)
        return byte
    }
}
