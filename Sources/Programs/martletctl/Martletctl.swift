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
                passwordFile: environment["MARTLET_PASSWORD_FILE"])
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
}
