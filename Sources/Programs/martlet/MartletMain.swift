internal import MartletPlatform
internal import MartletServer

/// The server: `martlet [FILE] [--NAME VALUE]…`.
@main struct MartletMain {
    static func main() {
        StopSignals.hold()
        Backtracer.announce()
        AllocatorTunables.apply()
        Signal.ignoreBrokenPipes()
        ProcessFacts.boundFreeMemory()
        Program.run(Array(ProgramArguments.all.dropFirst()))
    }
}
