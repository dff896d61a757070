internal import MartletRESP

/// One attempt of `BLMOVE` or `BRPOPLPUSH`. Once it has begun to pop it finishes the move, also for
/// a client that has gone: the element is then in the destination.
struct BlockingMove: BlockingCommand {
    let wait: BlockingWait?
    private let source: [UInt8]
    private let destination: [UInt8]
    /// The whole move, if source and destination are one key.
    private let rotation: Operation?
    private var move: ListMove
    private var stagesBegun = 0
    private var isFinished = false
    private var isRetry = false
    private var isAbandoned = false

    init(
        _ source: [UInt8], _ destination: [UInt8], ends: (from: ListEnd, to: ListEnd),
        timeout: [UInt8]
    ) throws(CommandFailure) {
        wait = try BlockingWait(keys: [source], wantsSortedSet: false, timeout: timeout)
        self.source = source
        self.destination = destination
        let arguments = [destination] + [ends.from, ends.to].map { Array($0.rawValue.utf8) }
        rotation = source == destination ? Operation("martlet.rotate", arguments: arguments) : nil
        move = ListMove(source, destination, ends: ends)
    }

    var handlesErrors: Bool { true }
    var keysOfAttempt: [[UInt8]] { rotation == nil ? [source, destination] : [] }
    var outlivesClient: Bool { !isFinished && move.outlivesClient }

    mutating func restrict(to keys: [[UInt8]], isRetry: Bool) { self.isRetry = isRetry }

    mutating func abandon() { isAbandoned = true }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        defer { stagesBegun += 1 }
        // The first reply of either way is about the source.
        let isOtherType = stagesBegun == 1 && replies[0] == .error(CommandFailure.wrongType.text)
        if isOtherType && isRetry || isAbandoned && !outlivesClient { return .finished(.null) }
        if let rotation { return replies.first.map { .finished($0) } ?? .each([source], rotation) }
        let step = move.advance(replies)
        if case .finished = step { isFinished = true }
        return step
    }
}
