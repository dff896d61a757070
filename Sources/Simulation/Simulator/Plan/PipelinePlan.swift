internal import MartletEssentials

/// What a seed draws for the clients that send many commands at once.
struct PipelinePlan {
    var clients: Int
    /// Commands that a client has under way at most, and that it sends at once.
    var depth: Int
    var burstMax: Int
    /// Commands of all of them together.
    var commandsMax: Int
    /// Keys that all of them share, and that each has for itself.
    var sharedKeys: Int
    var ownKeys: Int

    init(_ random: inout SeededRandom) {
        (clients, depth) = (random.pick([1, 1, 2, 3]), random.pick([4, 20, 20, 100, 400]))
        (burstMax, commandsMax) = (random.pick([2, 8, 30, 400]), random.pick([300, 600, 1200]))
        (sharedKeys, ownKeys) = (random.pick([1, 2, 4, 8]), random.pick([1, 2, 4, 8]))
    }
}
