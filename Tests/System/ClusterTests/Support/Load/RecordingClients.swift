import Foundation
import MartletEssentials
import MartletRESP
import MartletTestSupport
import Synchronization

/// A client of each node, which uses a register, a queue, a lock and a bank, and records its calls.
final class RecordingClients: Sendable {
    private struct Record {
        let generation: Int
        let object: Int
        let call: LogHistory.Call
    }

    private static let objects: [(kind: LogHistory.Kind, menu: [String])] = [
        (.key, ["SET #", "GET", "GET", "INCRBY #"]), (.key, ["RPUSH #", "LPOP", "LPOP"]),
        (.lock, ["SET # NX PX 200", "SET # NX PX 200", "GET", "FENCE"]), (.bank, []),
    ]

    let successes = Atomic(0)
    private let generation = Atomic(0)
    private let isOpen = Atomic(true)
    private let running = Atomic(0)
    private let serial = Atomic(0)
    private let records = Mutex<[Record]>([])

    init(_ endpoints: [Endpoint]) {
        for (index, endpoint) in endpoints.enumerated() {
            running.add(1, ordering: .relaxed)
            Thread.detachNewThread { [self] in
                work(at: endpoint, seed: UInt64(index))
                running.subtract(1, ordering: .relaxed)
            }
        }
    }

    /// Goes on with new keys: each call whose outcome is unknown doubles the search for an order.
    func useNewKeys() { generation.add(1, ordering: .relaxed) }

    func stop() { isOpen.store(false, ordering: .relaxed) }

    /// Returns how many calls were found in order, and what no order explains.
    func finish() throws -> (judged: Int, defects: [String]) {
        stop()
        try wait(for: "the clients to stop") { running.load(ordering: .relaxed) == 0 }
        var (judged, defects) = (0, [String]())
        let all = records.withLock { $0 }
        for generation in 0...generation.load(ordering: .relaxed) {
            for object in Self.objects.indices {
                let history = Self.history(generation, object)
                history.calls = all.filter { $0.generation == generation && $0.object == object }
                    .map(\.call)
                let result = history.check()
                judged += result.judged
                defects += result.defect.map { [$0] } ?? []
            }
        }
        return (judged, defects)
    }

    private static func history(_ generation: Int, _ object: Int) -> LogHistory {
        LogHistory(objects[object].kind, name: "lin:\(generation):\(object)")
    }

    private func work(at endpoint: Endpoint, seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var connection: RedisConnection?
        while isOpen.load(ordering: .relaxed) {
            Thread.sleep(forTimeInterval: 0.01)
            connection = connection ?? (try? RedisConnection(to: endpoint))
            guard let open = connection else { continue }
            let (generation, object) = (
                generation.load(ordering: .relaxed),
                Int.random(in: Self.objects.indices, using: &random)
            )
            let (commands, words) = draw(
                Self.history(generation, object), Self.objects[object].menu, &random)
            var call = LogHistory.Call(
                commands: commands, startNs: DispatchTime.now().uptimeNanoseconds)
            if let reply = try? open.pipeline(words).last {
                call.end = (DispatchTime.now().uptimeNanoseconds, reply)
                if !reply.isError { successes.add(1, ordering: .relaxed) }
                // The key is not linearizable.
                if commands[0][0] == "FENCE", reply.isError { continue }
            } else {
                connection = nil
            }
            records.withLock { [call] in
                $0.append(Record(generation: generation, object: object, call: call))
            }
        }
    }

    /// A call as the history names it, and as it is sent.
    private func draw(_ history: LogHistory, _ menu: [String], _ random: inout SeededRandom) -> (
        [[String]], [[String]]
    ) {
        let number = "\(serial.add(1, ordering: .relaxed).newValue * 1009)"
        if let command = menu.randomElement(using: &random) {
            let words = command.split(separator: " ").map { $0 == "#" ? number : String($0) }
            return ([words], [[words[0], history.name] + words.dropFirst()])
        }
        let accounts = history.accounts.shuffled(using: &random)
        guard Bool.random(using: &random) else {
            return ([["MGET"] + accounts], [["MGET"] + accounts])
        }
        let transfer = [["INCRBY", accounts[0], "-" + number], ["INCRBY", accounts[1], number]]
        return (transfer, [["MULTI"]] + transfer + [["EXEC"]])
    }
}
