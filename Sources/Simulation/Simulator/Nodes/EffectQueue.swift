internal import MartletEngine

/// The effects that a loop has yet to carry out, oldest first.
///
/// Effects are large and nearly always arrive at an empty queue, which then adopts their array
/// instead of copying each one as `FIFO` would.
struct EffectQueue {
    private var effects: [ShardEffect] = []
    private var head = 0

    var isEmpty: Bool { head == effects.count }

    mutating func append(contentsOf more: [ShardEffect]) {
        if isEmpty {
            (effects, head) = (more, 0)
        } else {
            effects += more
        }
    }

    /// The queue must not be empty.
    mutating func removeFirst() -> ShardEffect {
        head += 1
        return effects[head - 1]
    }
}
