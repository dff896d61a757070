internal import Glibc
internal import MartletBuild
internal import MartletClient
internal import MartletEssentials
internal import MartletPlatform

typealias Failure = CommandLineTool.Failure

/// Keys as a stream: out of a cluster, and into one.
@main struct MartletDump {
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
        let options = try Options(arguments)
        var progress = Progress()
        switch options.action {
        case .list: return try list(options.path)
        case .export: try await Export(client: connect(options), options: options).run(&progress)
        case .import:
            var work = try Import(client: connect(options), options: options)
            try await work.run(&progress)
        }
        CommandLineTool.write(
            (options.wantsJSON ? progress.json.text : "Done: \(progress.text).") + "\n",
            to: options.isStream && options.action == .export ? .error : .output)
    }

    private static func connect(_ options: Options) throws -> Martlet {
        var configuration = Martlet.Configuration(nodes: options.nodes)
        configuration.user = Secrets.clientUser(options.user)
        configuration.password = try Secrets.clientPassword()
        // A page is hundreds of commands.
        configuration.timeout = .seconds(20)
        configuration.readPatience = .seconds(10)
        configuration.hedgesReads = false
        return try Martlet(configuration)
    }

    private static func list(_ path: String) throws {
        var file = try DumpFile(path, for: .reading)
        while let page = try file.read() {
            CommandLineTool.write(page.keys.map { $0.json.text + "\n" }.joined())
        }
    }
}

extension DumpedKey {
    fileprivate var json: JSON {
        [
            "key": .string(name.percentEncoded), "context": .string(context.percentEncoded),
            "deadline_ms": deadlineMs > 0 ? .exact(deadlineMs) : .null,
            "siblings": .array(siblings.map { .string($0.percentEncoded) }),
        ]
    }
}
