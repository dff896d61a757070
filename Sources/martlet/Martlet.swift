internal import Platform
internal import Server

/// The server: `martlet [FILE] [--NAME VALUE]…`.
@main struct Martlet {
    static func main() {
        HugePages.restartWithThem()
        Signal.ignoreBrokenPipes()
        Signal.unblockAll()
        ProcessFacts.boundFreeMemory()
        Program.run(Array(ProgramArguments.all.dropFirst()))
    }
}
