internal import MartletPlatform
internal import MartletServer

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
