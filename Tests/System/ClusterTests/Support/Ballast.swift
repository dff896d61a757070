import Foundation
import MartletEssentials
import MartletRESP

/// Values that nobody changes, so that there is something to copy, and to miss afterwards.
struct Ballast {
    static let valueSize = 4 << 10
    /// Commands that are sent at once.
    private static let depth = 32

    /// Values are cut out of this: storage cannot make them smaller, and they cost little to make.
    private static let noise: [UInt8] = {
        var random = SeededRandom(seed: 1)
        return random.bytes(count: 256 << 10)
    }()

    let keys: [String]

    /// Writes so many bytes through `node`.
    init(_ name: String = "ballast", bytes: Int, at node: Server) throws {
        keys = (0..<bytes / Self.valueSize).map { "\(name):\($0)" }
        let set = { [keys] (index: Int) in
            [Array("SET".utf8), Array(keys[index].utf8), Self.value(index)]
        }
        for (index, reply) in try ask(node, set).enumerated() where reply != .ok {
            // On a busy machine, a flush can stall the load for longer than the request timeout.
            guard reply.isError("NOQUORUM") || reply.isError("OVERLOADED") else {
                throw Failure("SET: \(reply)")
            }
            let connection = try node.connect()
            try wait(for: "a write that had failed with \(reply)") {
                try connection.send(RedisConnection.encode(set(index)))
                return try connection.receive() == .ok
            }
        }
    }

    /// The keys of which `node` does not answer what was written.
    func missing(at node: Server) throws -> [String] {
        let replies = try ask(node) { [Array("GET".utf8), Array(keys[$0].utf8)] }
        return keys.indices.filter { replies[$0].bytes != Self.value($0) }.map { keys[$0] }
    }

    private static func value(_ index: Int) -> [UInt8] {
        Array(noise.dropFirst(index * 4099 % (noise.count - valueSize)).prefix(valueSize))
    }

    private func ask(_ node: Server, _ command: (Int) -> [[UInt8]]) throws -> [Reply] {
        let connection = try node.connect()
        return try stride(from: 0, to: keys.count, by: Self.depth).flatMap { first in
            let indices = keys.indices.dropFirst(first).prefix(Self.depth)
            for index in indices { try connection.send(RedisConnection.encode(command(index))) }
            return try indices.map { _ in try connection.receive() }
        }
    }
}
