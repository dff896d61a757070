internal import Glibc
internal import MartletEssentials
internal import MartletPlatform

/// Puts load on servers, and measures what they do with it.
@main struct MartletBench {
    static func main() {
        CommandLineTool.main("martlet-bench") { arguments throws(Failure) in try run(arguments) }
    }

    private static func run(_ arguments: [String]) throws(Failure) -> ExitStatus {
        var options = try Options(arguments)
        if options.wantsHelp || options.wantsVersion {
            let text = options.wantsHelp ? Help.text : Help.versionLine
            CommandLineTool.write(text)
            return .done
        }
        options.user = Secrets.clientUser(options.user)
        options.password = try password(options)
        try options.tls.complete(from: ProgramEnvironment.all)
        options.tlsClient = try options.tls.makeClient()
        let status = DriverStatus()
        let signals = try InterruptHandler { status.requestStop() }
        defer { signals.stop() }
        var run = try BenchmarkRun(
            options, status: status, progress: Progress(isWanted: !options.isQuiet))
        let report = try run.perform()
        CommandLineTool.write(options.wantsJSON ? report.json.text + "\n" : report.text)
        return report.exitStatus
    }

    private static func password(_ options: Options) throws(Failure) -> String? {
        do throws(PlatformError) {
            return try Secrets.clientPassword(file: options.passwordFile)
        } catch {
            throw .failed(error.description)
        }
    }
}

/// Makes Ctrl-C and SIGTERM end the run with its results. A second one ends the process at once.
private struct InterruptHandler {
    private let loop: EventLoop

    init(_ received: @escaping @Sendable () -> Void) throws(Failure) {
        do throws(PlatformError) {
            loop = try EventLoop(name: "signals")
        } catch {
            throw .failed(error.description)
        }
        loop.start()
        let loop = loop
        loop.perform {
            for signal in [Signal.interrupt, .terminate] {
                var watcher: SignalWatcher?
                watcher = SignalWatcher(signal, loop: loop) {
                    received()
                    watcher?.close()
                }
            }
        }
    }

    func stop() { loop.stop() }
}
