internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
public import MartletRecords

extension ClientSession {
    public var isBlocked: Bool { blocked?.hasWaited == true || changeRead?.isWaiting == true }
    /// The keys that it waits for, and whether their deletion would end the wait.
    public var awaitedKeys: (keys: [ObjectKey], needsKey: Bool) {
        guard let blocked else { return ([], false) }
        if case .group = blocked.wait.wants.first { return (blocked.keys, true) }
        return (blocked.keys, false)
    }
    public var isSubscribed: Bool { !subscriptions.isEmpty }

    /// This client as CLIENT LIST and CLIENT INFO show it.
    var listLine: String {
        let ageSeconds = (desk.loop.now.monotonicNs - info.connectedNs) / 1_000_000_000
        let who =
            "id=\(info.id) addr=\(info.address) laddr=\(info.localAddress)"
            + " fd=\(stream.descriptor) name=\(info.name)"
        let state = " age=\(ageSeconds) idle=\(idleSeconds) flags=\(flags)"
        let queued = transaction.queued?.commands.count ?? -1
        let words =
            " db=\(options.database) sub=\(subscriptions.count(of: .channel))"
            + " psub=\(subscriptions.count(of: .pattern))"
            + " ssub=\(subscriptions.count(of: .shardChannel))"
            + " multi=\(queued) watch=\(transaction.watches.count)"
        let input =
            " qbuf=\(info.inputBytes) qbuf-free=0 argv-mem=\(pending.bytes)"
            + " multi-mem=\(transaction.queued?.memorySize ?? 0) rbs=0 rbp=0"
        let output = " obl=0 oll=\(info.outputBytes > 0 ? 1 : 0) omem=\(info.outputBytes)"
        let all =
            " tot-mem=\(heldBytes) events=r cmd=\(info.commandName)"
            + " user=\(String(decoding: user.name, as: UTF8.self).printable) redir=\(redirectID)"
        let client =
            " resp=\(options.encoder.version == .three ? 3 : 2) lib-name=\(info.libraryName)"
            + " lib-ver=\(info.libraryVersion)"
        return who + state + words + input + output + all + client
    }

    private var flags: String {
        var flags = ""
        if mode != .normal { flags += "O" }
        if isSubscribed { flags += "P" }
        if transaction.queued != nil { flags += "x" }
        if isBlocked { flags += "b" }
        if let tracking {
            flags += "t" + (tracking.isTargetGone ? "R" : "")
            if tracking.options.isBroadcast { flags += "B" }
        }
        if !state.isOpen { flags += "c" }
        if info.isExemptFromEviction { flags += "e" }
        if consistency.leavesUseUnchanged { flags += "T" }
        return flags.isEmpty ? "N" : flags
    }
}
