import Foundation

/// A moment after which waiting makes no sense any more.
struct Deadline {
    private let end: ContinuousClock.Instant

    init(in duration: Duration) { end = .now + duration }

    var hasPassed: Bool { .now >= end }
}

/// Polls until `condition` holds. An error counts as false, except that a `Failure` ends the wait.
///
/// - Parameter pauseUs: between two polls. By default it grows from 5 to 100 ms, so that a long
///   wait takes little CPU from what it waits for.
func wait(
    for what: String, within limit: Duration = .seconds(60), every pauseUs: UInt32? = nil,
    until condition: () throws -> Bool
) throws {
    let deadline = Deadline(in: limit)
    var backoffUs: UInt32 = 5_000
    while true {
        var reason = ""
        do {
            if try condition() { return }
        } catch let failure as Failure {
            throw failure
        } catch {
            reason = ": \(error)"
        }
        if deadline.hasPassed { throw Failure("waited \(limit) in vain for \(what)\(reason)") }
        usleep(pauseUs ?? backoffUs)
        backoffUs = min(backoffUs + backoffUs / 4, 100_000)
    }
}

/// Waits until `count` requests in a row take less than a second each, which shows that they wait
/// for no timeout. A stall of the machine only starts the count again.
func waitUntilPrompt(_ what: String, count: Int = 1, _ request: (Int) throws -> Void) throws {
    try wait(for: "\(what) to be prompt", within: .seconds(30)) {
        try (0..<count).allSatisfy { index in try measure { try request(index) } < .seconds(1) }
    }
}

/// How long `work` takes.
func measure(_ work: () throws -> Void) throws -> Duration {
    try ContinuousClock().measure(work)
}

extension Server {
    /// Expects errors that begin with `prefix`, and waits until they come without a timeout.
    func waitUntilRejectedAtOnce(_ commands: [String]..., with prefix: String) throws {
        try waitUntilPrompt("rejections", count: commands.count) { index in
            let reply = try call(commands[index].map { Array($0.utf8) })
            guard reply.isError(prefix) else { throw Failure("\(commands[index]) got \(reply)") }
        }
    }
}
