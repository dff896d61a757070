/// What may keep this node from coordinating commands or leading a log, at the time of a call.
struct NodeConditions: Sendable {
    let isSuspended: Bool
    let isClockSound: Bool
    let areWritesHeld: Bool
    let isLeaving: Bool
}
