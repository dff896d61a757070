internal import Glibc
internal import MartletBuild
internal import MartletClient
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlatform

typealias Failure = CommandLineTool.Failure

/// Keys as a stream: out of a cluster, and into one.
@main struct MartletDump {
    /// The exit status of an import or export that finished, but left something out.
    private static let partialStatus: Int32 = 3

    static func main() async {
        do {
            try await run(Array(ProgramArguments.all.dropFirst()))
        } catch {
            let (status, complaint) = CommandLineTool.outcome(
                of: error as? Failure ?? .failed("\(error)"), in: "martlet-dump",
                help: "martlet-dump --help")
            CommandLineTool.write(complaint, to: .error)
            exit(status.rawValue)
        }
    }

    private static func run(_ arguments: [String]) async throws {
        if arguments.contains("--help") { return CommandLineTool.write(Options.help) }
        if arguments.contains("--version") {
            return CommandLineTool.write(Build.versionLine(of: "martlet-dump"))
        }
        if let options = try FollowOptions(arguments) { exit(try await options.run()) }
        let options = try Options(arguments)
        var progress = Progress()
        switch options.action {
        case .list: return try list(options.path)
        case .importUsers:
            let isWhole = try await UserImport(options.path).run(
                configuration(options), wantsJSON: options.wantsJSON)
            exit(isWhole ? 0 : partialStatus)
        case .mirror:
            let isWhole = try await RedisMirror(configuration(options), options).run()
            exit(isWhole ? 0 : partialStatus)
        case .export:
            let work = try await Export(
                databases: Databases(configuration(options)), options: options)
            if options.writesRDB {
                try await work.writeRDB(&progress)
            } else {
                try await work.run(&progress)
            }
            await work.noteDefinitions(&progress)
        case .import:
            var work = Import(configuration: try configuration(options), options: options)
            try await work.run(&progress)
        }
        CommandLineTool.write(
            (options.wantsJSON ? progress.json.text : progress.summary) + "\n",
            to: options.isStream && options.action == .export ? .error : .output)
        if progress.omissions.isPartial { exit(partialStatus) }
    }

    static func configuration(_ options: Options) throws -> Martlet.Configuration {
        var configuration = Martlet.Configuration(nodes: options.nodes)
        configuration.user = Secrets.clientUser(options.user)
        configuration.password = try Secrets.clientPassword()
        if let hidden = configuration.password.flatMap(Secrets.hiddenCharacter(in:)) {
            CommandLineTool.write("martlet-dump: warning: the password \(hidden)\n", to: .error)
        }
        // A page is hundreds of commands.
        configuration.timeout = .seconds(20)
        configuration.readPatience = .seconds(10)
        configuration.hedgesReads = false
        if options.tls.isEnabled {
            configuration.tls = Martlet.TLS(
                caFile: options.tls.caFile, certificateFile: options.tls.certificateFile,
                keyFile: options.tls.keyFile, serverName: options.tls.serverName,
                verifiesServer: options.tls.verifiesServer)
        }
        return configuration
    }

    private static func list(_ path: String) throws {
        var file = try DumpFile(path, for: .reading)
        while let page = try file.read() {
            CommandLineTool.write(page.keys.map { $0.json(in: page.database).text + "\n" }.joined())
        }
    }
}

extension DumpedKey {
    fileprivate func json(in database: Int) -> JSON {
        [
            "key": .string(name.percentEncoded), "context": .string(context.percentEncoded),
            "deadline_ms": deadlineMs > 0 ? .exact(deadlineMs) : .null,
            "siblings": Self.json(siblings), "type": .string(typeName), "elements": elements,
            "database": .integer(database),
            "part": part.map {
                [
                    "index": .integer($0.index), "count": .integer($0.count),
                    "changed": .bool($0.gap == .concurrentWrites),
                ]
            } ?? .null,
        ]
    }

    private var typeName: String {
        switch collection {
        case nil: part == nil ? "string" : "list"
        case .string, .sparseString: "string"
        case .hash: "hash"
        case .set: "set"
        case .sortedSet: "zset"
        case .list: "list"
        case .stream: "stream"
        case .document: DocumentValue.typeName
        }
    }

    private var elements: JSON {
        switch collection {
        case nil, .string: .null
        case .sparseString(let string):
            .array(
                string.pages.map {
                    ["offset": .integer($0.offset), "bytes": .string($0.bytes.percentEncoded)]
                })
        case .set(let elements), .list(let elements): Self.json(elements)
        case .hash(let fields):
            .array(
                fields.map {
                    [
                        "field": .string($0.name.percentEncoded),
                        "value": .string($0.value.percentEncoded),
                        "deadline_ms": $0.deadlineMs.map(JSON.exact) ?? .null,
                    ]
                })
        case .document(let document): Self.json([document.text])
        case .stream(let stream):
            .array(
                stream.entries.map { ["id": .string("\($0.id)"), "fields": Self.json($0.fields)] })
        case .sortedSet(let members):
            // As text, because JSON has no infinity.
            .array(
                members.map {
                    ["member": .string($0.member.percentEncoded), "score": .string("\($0.score)")]
                })
        }
    }

    private static func json(_ values: [[UInt8]]) -> JSON {
        .array(values.map { .string($0.percentEncoded) })
    }
}
