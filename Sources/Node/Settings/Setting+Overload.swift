extension Setting {
    static let overload: [Setting] = [
        Setting(
            .overload, "overload-delay-ms", \.overloadDelayMs, TimeSpan(.milliseconds, 0...60_000),
            default: "250", isChangeable: true,
            "queueing delay at which a shard sheds load (0: never)",
            """
            When all of a shard's commands, or all of its disk reads, have queued for this long
            throughout one second, new commands are rejected with -OVERLOADED until it catches up.
            Commands in flight and requests from other nodes continue. Keep it well below
            'request-timeout-ms', or requests time out before any is rejected. If it is too low,
            deep pipelines are rejected needlessly.
            """),
        Setting(
            .overload, "peer-queue-max", \.peerQueueBytesMax, ByteSize(16 << 20...16 << 30),
            default: "64mb", isChangeable: true,
            "maximum bytes queued for one peer",
            """
            Shared by the shards. Above it the peer counts as unreachable for new requests, so that
            a stalled node cannot fill the memory of the others. If it is too low, concurrent large
            values are rejected even for a healthy peer.
            """),
        Setting(
            .overload, "background-rate-max", \.backgroundRateMax, ByteSize(1 << 20...16 << 30),
            default: "128mb", isChangeable: true,
            "maximum bytes per second of background work",
            """
            Limits hinted handoff, anti-entropy and other background work, per node. Each record
            counts as its size plus 128 to 512 bytes. The rate drops automatically while client
            latency is 1.5 times its usual level or more.
            """),
        Setting(
            .overload, "stream-rate-max", \.streamRateMax, Automatic(ByteSize(1 << 20...16 << 30)),
            default: "auto", isChangeable: true,
            "maximum bytes per second of streams on an idle node",
            """
            Limits the partition data that a node streams in and out, for rebalancing or to refill
            a replica, while it has no client load. 'auto' is 1gb, or 'background-rate-max' if that
            is above 1gb or below its default.
            """),
        Setting(
            .overload, "stream-rate-min", \.streamRateMin, ByteSize(64 << 10...16 << 30),
            default: "50mb", isChangeable: true,
            "minimum bytes per second of streams under load",
            """
            Under client load, streams run at the background rate, and at least at this one, so that
            a missing replica is back in a known time: about 6 hours for a terabyte by default.
            Higher values cost client latency. Capped at 'stream-rate-max'.
            """),
        Setting(
            .overload, "background-rate-min", \.backgroundRateMin, ByteSize(64 << 10...1 << 30),
            default: "4mb", isChangeable: true,
            "minimum bytes per second of background work",
            """
            Background work continues at this rate however busy the node is, so that repair always
            finishes. The default allows about 14,000 small hints per second. Higher values cost
            client latency; with lower ones, hints may reach their limits before they are delivered.
            At most 'background-rate-max'.
            """),
    ]
}
