import MartletEssentials
import MartletRESP

/// Partitions on their way, and what members know of that.
extension Cluster {
    /// Settings with which a member copies a megabyte a second at most: a scenario has the time to
    /// do something meanwhile.
    static let slowCopying = ["background-rate-min": "1mb", "background-rate-max": "1mb"]

    var running: [Server] { nodes.filter(\.isRunning) }

    /// Until the next start of each.
    func copySlowly() throws { try set([("min", "1mb"), ("max", "1mb")]) }

    func copyAtFullSpeed() throws { try set([("max", "128mb"), ("min", "17mb")]) }

    private func set(_ rates: [(end: String, value: String)]) throws {
        for node in running {
            for (end, value) in rates {
                let reply = try node.call("CONFIG", "SET", "background-rate-" + end, value)
                guard reply == .ok else { throw Failure("CONFIG SET: \(reply)") }
            }
        }
    }

    /// What the members that run have sent to replicas that lacked it, since their starts.
    func copiedBytes() throws -> Int {
        try ["anti_entropy_bytes_repaired", "moves_bytes_streamed"].reduce(0) { sum, name in
            sum + Int(try running.reduce(0) { try $0 + $1.metric("martlet_\(name)_total") })
        }
    }

    /// Waits until nothing moves, and all members that run have the same ring. Returns that.
    @discardableResult
    func waitForRest() throws -> JSON {
        var rings: [JSON] = []
        try wait(for: "nothing to move", within: .seconds(180), every: 50_000) {
            guard try running.allSatisfy({ try !$0.isMoving() }) else { return false }
            rings = try running.map { try $0.report("ring") }
            return rings.allSatisfy { $0 == rings[0] }
        }
        return rings[0]
    }

    func partitionsHeld() throws -> [Int] {
        try running.map { Int(try $0.metric("martlet_partitions_held")) }
    }
}

extension Server {
    /// What the admin port answers at `/v1/NAME`.
    func report(_ name: String) throws -> JSON {
        try JSON(parsing: Array(get("/v1/" + name).body.utf8))
    }

    /// Whether it knows of a plan that has not come to its end.
    func isMoving() throws -> Bool { try report("transfers")["moving"] != false }

    /// Has `martletctl` make a change that nothing should be in the way of. Returns what it says.
    @discardableResult
    func order(_ words: String...) throws -> String {
        let run = try martletctl(words)()
        guard run.isSuccess else { throw Failure("martletctl \(words): \(run.errors)") }
        return run.output
    }
}
