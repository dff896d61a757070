internal import MartletEssentials
internal import MartletLogging
internal import MartletPlatform
internal import MartletSettings

/// What the program does with its arguments, from the first to the exit status.
public enum Program {
    /// Runs and ends the process: 0 after an orderly end, 2 for an invalid configuration, which
    /// the systemd unit does not retry, and 1 for any other failure.
    public static func run(_ arguments: [String]) -> Never {
        Lifecycle.shared.begin()
        do {
            switch try ServerInvocation.parse(arguments, environment: ProgramEnvironment.all) {
            case .show(let text): StandardOutput.write(text)
            case .serve(let store):
                let configuration = store.current
                let log = Log(level: configuration.logLevel, format: configuration.logFormat)
                FileSystem.makePrivateFiles()
                try Node.start(store, log: log).run()
            }
        } catch let error as ConfigurationError {
            for problem in error.problems { report(problem.description) }
            ProcessExit.now(status: 2)
        } catch let error as StartFailure {
            if error.isInterruption { Lifecycle.shared.exitBeforeServing() }
            fail(error.description, status: error.isInSettings ? 2 : 1)
        } catch {
            fail("\(error)")
        }
        ProcessExit.now(status: 0)
    }

    private static func report(_ reason: String) {
        StandardError.write("martlet: \(reason.printable)\n")
    }

    private static func fail(_ reason: String, status: Int32 = 1) -> Never {
        report(reason)
        ProcessExit.now(status: status)
    }
}
