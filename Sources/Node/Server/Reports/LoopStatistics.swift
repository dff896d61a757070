internal import MartletAdmin

/// How well a shard's work is batched.
struct LoopStatistics: Sendable {
    var passes: UInt64 = 0
    var writeBatches: UInt64 = 0
    var framesSent: UInt64 = 0
    var messagesSent: UInt64 = 0
    var shardMessages: UInt64 = 0
    /// See `BackgroundTime`.
    var backgroundPasses: UInt64 = 0
    var longBackgroundPasses: UInt64 = 0

    mutating func add(_ other: LoopStatistics) {
        passes += other.passes
        writeBatches += other.writeBatches
        framesSent += other.framesSent
        messagesSent += other.messagesSent
        shardMessages += other.shardMessages
        backgroundPasses += other.backgroundPasses
        longBackgroundPasses += other.longBackgroundPasses
    }

    var metrics: [Metric] {
        [
            .total("martlet_loop_passes_total", "Iterations of the shards' event loops.", passes),
            .total(
                "martlet_loop_background_passes_total",
                "Event loop iterations that ran timers or background work.", backgroundPasses),
            .total(
                "martlet_loop_long_background_passes_total",
                "Event loop iterations with more than 0.5 ms of CPU time in background work.",
                longBackgroundPasses),
            .total(
                "martlet_write_batches_total", "Write batches submitted to RocksDB.",
                writeBatches),
            .total(
                "martlet_peer_frames_sent_total",
                "Frames sent to other nodes; each holds one or more messages.", framesSent),
            .total(
                "martlet_peer_messages_sent_total", "Requests and responses sent to other nodes.",
                messagesSent),
            .total(
                "martlet_shard_messages_total",
                "Requests and responses passed between the shards of this node.", shardMessages),
        ]
    }
}
