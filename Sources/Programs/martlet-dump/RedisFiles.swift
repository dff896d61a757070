internal import MartletEssentials
internal import MartletHashing
internal import MartletPlatform
internal import MartletRDB

/// The keys and commands of an RDB file, an AOF, or the files of a multi-part AOF, in order.
///
/// Each file is an optional RDB part followed by any number of commands.
final class RedisFiles {
    enum Item {
        /// With the parts that precede the key's contents, if it is large.
        case key(RDBKey, SpooledValue)
        case command(AOFCommand)
        /// What cannot be imported, and is not a key.
        case unsupported(kind: String, name: [UInt8])
    }

    private static let chunkSize = 64 << 10
    private static let partSize = 16 << 20
    private static let manifestSuffix = ".manifest"
    private static let manifestSizeMax = 1 << 20
    /// `redis-cli --rdb -` leaves the replication stream's end marker after the file.
    private static let replicationMarkerSize = 40

    let paths: [String]
    /// Whether an RDB part has declared itself the start of an AOF.
    private(set) var hasAOFBase = false
    /// Of all bytes that were read.
    private(set) var digest: UInt64 = 0
    private let valueSizeMax: Int
    private let commandSizeMax: Int
    private var index = 0
    private var input = RDBInput([])
    private var rdb: RDBReader?
    private var aof: AOFReader?

    /// The files of a multi-part AOF; nil unless `path` is its directory or its manifest.
    static func paths(ofManifest path: String) throws -> [String]? {
        var manifest = path
        if FileSystem.isDirectory(path) {
            let names = try FileSystem.names(in: path).filter {
                $0.hasSuffix(manifestSuffix) && !$0.hasPrefix("temp-")
            }
            guard names.count == 1 else {
                throw Failure.failed(
                    "\(path) is a directory with \(names.count) AOF manifests: name a file")
            }
            manifest += "/" + names[0]
        }
        guard manifest.hasSuffix(manifestSuffix) else { return nil }
        let directory = manifest.lastIndex(of: "/").map { String(manifest[...$0]) } ?? "./"
        let bytes = try FileSystem.read(manifest, bytesMax: manifestSizeMax)
        do {
            return try AOFManifest.fileNames(in: bytes).map { directory + $0 }
        } catch {
            throw Failure.failed("\(manifest): \(error)")
        }
    }

    static func recognizes(_ input: inout DumpInput) throws -> Bool {
        var head = RDBInput(try input.peek(8))
        return try RDBReader.startsFile(&head) || AOFReader.startsFile(&head)
    }

    /// - Parameter first: the first file, if it is open already; a pipe cannot be opened twice.
    init(_ paths: [String], first: DumpInput? = nil, valueSizeMax: Int, commandSizeMax: Int) throws
    {
        self.paths = paths
        self.valueSizeMax = valueSizeMax
        self.commandSizeMax = commandSizeMax
        try begin(first ?? DumpInput(reading: paths[0]))
    }

    private func begin(_ file: DumpInput) {
        var file = file
        input = RDBInput { [unowned self] in
            let chunk = try file.read(Self.chunkSize)
            digest = digest &* 31 &+ xxh3(chunk)
            return chunk
        }
        (rdb, aof) = (nil, nil)
    }

    func next() throws -> Item? {
        while index < paths.count {
            do {
                if let item = try nextInFile() { return item }
            } catch RDBError.truncated where aof != nil && index == paths.count - 1 {
                // A crash can leave this, and Redis too loads what precedes it.
                index += 1
                return .unsupported(
                    kind: "incomplete command or transaction at the end of the AOF",
                    name: Array(paths[index - 1].utf8))
            } catch let error as RDBError {
                let name = paths[index] == SequentialFile.standardPath ? "the input" : paths[index]
                throw Failure.failed("\(name.printable), byte \(input.offset): \(error)")
            }
            index += 1
            if index < paths.count { begin(try DumpInput(reading: paths[index])) }
        }
        return nil
    }

    private func nextInFile() throws -> Item? {
        if rdb == nil, aof == nil, try RDBReader.startsFile(&input) {
            rdb = try RDBReader(&input, valueSizeMax: valueSizeMax)
        }
        if aof == nil {
            let parts = SpooledValue()
            let sink = PartSink(partSize: Self.partSize, take: parts.append)
            let item = try rdb?.next(from: &input, sink: sink)
            hasAOFBase = hasAOFBase || rdb?.isAOFBase == true
            switch item {
            case .key(let key): return .key(key, parts)
            case .unsupported(let kind, let name): return .unsupported(kind: kind, name: name)
            case nil: break
            }
            let rest = try input.peek(Self.replicationMarkerSize + 1)
            if rdb != nil, rest.count == Self.replicationMarkerSize,
                rest.allSatisfy({ Character(Unicode.Scalar($0)).isHexDigit })
            {
                return nil
            }
            aof = AOFReader(commandSizeMax: commandSizeMax)
        }
        return try aof?.next(from: &input).map(Item.command)
    }
}
