internal import MartletHashing
internal import MartletRESP

/// Sends equal reads of one step only once, so that their replies share their memory. Otherwise
/// a key that is named a thousand times is copied as often before the plan sees any reply.
struct RepeatedReads: Sendable {
    /// Fewer requests are not worth the comparison.
    private static let countMin = 5

    private(set) var distinct: [KeyRequest] = []
    /// For each original request, its index in `distinct`.
    private var places: [Int] = []

    /// Nil if no key is repeated, or the replies are small anyway.
    init?(_ reads: [KeyRequest]) {
        guard reads.count >= Self.countMin,
            reads.contains(where: { $0.operation.workload(onValueOf: 1) > 0 }),
            Set(reads.map { xxh3($0.key) }).count < reads.count
        else { return nil }
        var known: [[[UInt8]]: Int] = [:]
        for read in reads {
            let arguments = read.forwardedArguments
            let place = known[arguments] ?? distinct.count
            places.append(place)
            guard place == distinct.count else { continue }
            known[arguments] = place
            distinct.append(read)
        }
    }

    /// The replies to the original requests, given those to `distinct`.
    func expand(_ replies: [Reply]) -> [Reply] { places.map { replies[$0] } }
}
