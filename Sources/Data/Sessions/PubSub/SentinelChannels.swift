internal import MartletCommands
internal import MartletRESP

/// The channels of Sentinel's events. Clients move to the address in such a message, or look the
/// master up again, so only a node itself publishes there.
enum SentinelChannels {
    static let refusal = Reply.error("ERR this channel is reserved for Sentinel's events")

    private static let names = Set(
        """
        +switch-master +reset-master +sentinel +slave +sdown -sdown +odown -odown +reboot
        +role-change -role-change +convert-to-slave +fix-slave-config +slave-reconf-done
        +elected-leader +failover-end +failover-end-for-timeout +redirect-to-master
        """.split(whereSeparator: \.isWhitespace).map { Array($0.utf8) })

    static func contains(_ channel: Subscription) -> Bool {
        let sign = channel.name.first
        return channel.kind == .channel && (sign == UInt8(ascii: "+") || sign == UInt8(ascii: "-"))
            && names.contains(channel.name)
    }
}
