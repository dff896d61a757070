internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Issues this shard's tickets, and knows which of them still await their outcome.
struct Tickets: Sendable {
    private struct Open: Sendable {
        let number: UInt64
        let position: Position
        let issuedNs: UInt64
    }
    private static let bucketCount = 256

    /// 0 until the first ticket.
    private var run: UInt32 = 0
    private var lastNumber: UInt64 = 0
    /// The tickets that are open, ascending, by position. A slow command so keeps the receipts of
    /// few other keys from being released.
    private var open: [[Open]] = []

    var isEmpty: Bool { open.allSatisfy(\.isEmpty) }

    /// Whether a retry may still need a receipt from `issuedNs` or earlier at these positions.
    func hasOpen(in positions: ClosedRange<Position>, issuedNs: UInt64) -> Bool {
        open.joined().contains { $0.issuedNs <= issuedNs && positions.contains($0.position) }
    }
    mutating func issue(for request: Request, _ context: borrowing ShardContext) -> Ticket {
        if open.isEmpty {
            open = Array(repeating: [], count: Self.bucketCount)
            let start = context.now.wallMs &* 0x9E37_79B9_7F4A_7C15 ^ context.now.monotonicNs
            run = UInt32(((start &+ UInt64(context.settings.shard)) &* 0x9E37_79B9_7F4A_7C15) >> 32)
        }
        lastNumber += 1
        open[Self.bucket(of: request.key)].append(
            Open(
                number: lastNumber, position: request.key.position,
                issuedNs: context.now.monotonicNs))
        var connection: UInt32 = 0
        if case .client(let number) = request.origin.source {
            connection = UInt32(truncatingIfNeeded: number)
        }
        let ticket = Ticket(
            origin: context.routing.node, run: run, number: lastNumber, connection: connection,
            issuedMs: max(1, context.now.wallMs))
        return releasing(ticket, of: request.key)
    }

    /// The ticket with all that may be released by now.
    func releasing(_ ticket: Ticket, of key: ObjectKey) -> Ticket {
        var ticket = ticket
        ticket.releasedBelow = min(ticket.number, open[Self.bucket(of: key)].first?.number ?? .max)
        return ticket
    }

    mutating func close(_ ticket: Ticket, of key: ObjectKey) {
        let bucket = Self.bucket(of: key)
        guard let index = open[bucket].firstIndex(where: { $0.number == ticket.number }) else {
            fatalError("a ticket was closed twice")
        }
        open[bucket].remove(at: index)
    }

    private static func bucket(of key: ObjectKey) -> Int {
        Int(truncatingIfNeeded: key.position.rawValue) & (bucketCount - 1)
    }
}
