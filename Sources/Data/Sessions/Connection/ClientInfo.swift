internal import MartletCommands
internal import MartletEssentials

/// What is known of one client, for CLIENT LIST and INFO. Confined to its session's loop.
public final class ClientInfo {
    let id: Int64
    let connectedNs: UInt64
    public var address = ""
    public var localAddress = ""
    var name = ""
    var libraryName = ""
    var libraryVersion = ""
    /// What it calls itself, in bytes.
    var textBytes: Int { name.utf8.count + libraryName.utf8.count + libraryVersion.utf8.count }
    /// The command that came last; nil if there is none of its name.
    var lastCommand: CommandID?
    public var commands: UInt64 = 0
    /// What its half-received commands take.
    public var inputBytes = 0
    /// Replies that the kernel has not taken yet.
    public var outputBytes = 0
    var isExemptFromEviction = false

    init(id: Int64, now: Now) {
        self.id = id
        connectedNs = now.monotonicNs
    }
}
