internal import Glibc
internal import MartletPlatform

/// The command line of a Martlet cluster: asks one node's admin port, and prints the answer.
@main struct Martletctl {
    private static let watchPauseSeconds: UInt32 = 2

    static func main() {
        let environment = ProgramEnvironment.all
        while true {
            let outcome = Program.run(
                Array(ProgramArguments.all.dropFirst()), password: environment["MARTLET_PASSWORD"],
                passwordFile: environment["MARTLET_PASSWORD_FILE"], ask: terminal)
            // A terminal shows the newest, a file or a pipe all of them.
            if outcome.isWatched, isatty(STDOUT_FILENO) == 1 {
                CommandLineTool.write("\u{1B}[H\u{1B}[2J")
            }
            CommandLineTool.write(outcome.output)
            CommandLineTool.write(outcome.complaint, to: .error)
            guard outcome.isWatched else { exit(outcome.status.rawValue) }
            sleep(watchPauseSeconds)
        }
    }

    /// Nil unless somebody would see a question and can answer it.
    private static var terminal: ((String) -> String?)? {
        let streams: [CommandLineTool.Stream] = [.error, .output]
        guard isatty(STDIN_FILENO) == 1, let stream = streams.first(where: \.isTerminal) else {
            return nil
        }
        return { question in
            CommandLineTool.write(question, to: stream)
            return readLine()
        }
    }
}
