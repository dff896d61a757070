internal import MartletLogging
internal import MartletPlatform
internal import Synchronization

/// Keeps the resolver's last known addresses in the data directory, so that a node which restarts
/// during a DNS outage still finds its peers.
///
///     NAME ADDRESS [ADDRESS]...        one line for each name
///
/// A stale or damaged entry is harmless: the handshake proves who answers.
final class KnownHosts: Sendable {
    private let path: String
    private let writing = Mutex(())

    /// Loads the file into `resolver`, and rewrites it whenever an address changes.
    static func keep(in directory: String, for resolver: NameResolver, _ log: Log) {
        let file = KnownHosts(path: directory + "/KNOWN_HOSTS")
        resolver.restore(file.read()) { [unowned resolver] in
            do throws(PlatformError) {
                try file.write(resolver)
            } catch {
                log.warn("cannot save the peers' DNS addresses", ["reason": .describing(error)])
            }
        }
    }

    private init(path: String) { self.path = path }

    private func read() -> [String: [String]] {
        var known: [String: [String]] = [:]
        for line in (try? TextFile.lines(at: path)) ?? [] {
            let words = line.split(separator: " ").map(String.init)
            if words.count > 1 { known[words[0]] = Array(words.dropFirst()) }
        }
        return known
    }

    private func write(_ resolver: NameResolver) throws(PlatformError) {
        try writing.withLock { _ throws(PlatformError) in
            let lines = resolver.lastKnown.map {
                ([$0.key] + $0.value).joined(separator: " ") + "\n"
            }
            try FileSystem.writeAtomically(Array(lines.sorted().joined().utf8), to: path)
        }
    }
}
