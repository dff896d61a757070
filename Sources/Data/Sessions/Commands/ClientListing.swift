internal import MartletEssentials
internal import MartletRESP

/// The listings of clients that were asked for on one loop. They are made one after the other, some
/// clients in a pass: ten thousand clients are a long text, and as many may ask for it at once.
///
/// Confined to its loop.
final class ClientListings {
    private var waiting = FIFO<ClientListing>()
    private var isBusy = false

    func add(_ listing: ClientListing, _ desk: ClientDesk) {
        waiting.append(listing)
        if !isBusy { beginNext(desk) }
    }

    private func beginNext(_ desk: ClientDesk) {
        isBusy = false
        // Nobody waits for what a client wanted that has gone.
        while let listing = waiting.popFirst() {
            guard desk.sessions.isWaiting(for: listing.number) else { continue }
            isBusy = true
            return listing.goOn(at: 0, from: 0, desk.node)
        }
    }

    fileprivate func end(_ listing: ClientListing, _ desk: ClientDesk) {
        desk.sessions.complete(listing.number, listing.reply)
        beginNext(desk)
    }
}

/// CLIENT LIST in the making: goes from loop to loop, and ends on the one where it was asked for.
final class ClientListing: Sendable {
    private struct Line {
        let id: Int64
        let text: [UInt8]
    }

    private struct Found {
        var lines: [Line] = []
        var bytes = 0
    }

    /// Clients that are looked at in one pass: some tenths of a millisecond, since others wait.
    private static let clientsPerPass = 32

    let number: UInt64
    private let filter: ClientFilter
    private let bytesMax: Int
    private let found: any Protected<Found>

    /// - Parameter number: of the reply that it is for.
    init(_ filter: ClientFilter, number: UInt64, bytesMax: Int, _ locks: any LockProvider) {
        found = locks.protect(Found())
        self.filter = filter
        self.number = number
        self.bytesMax = bytesMax
    }

    /// Adds the next clients of the loop `loop`, from the place `start` on.
    fileprivate func goOn(at loop: Int, from start: Int, _ node: any ClientServices) {
        node.onDesk(loop) { desk in
            let page = desk.sessions.page(from: start, count: Self.clientsPerPass)
            let isFull = self.add(page.sessions)
            if !isFull, let next = page.next {
                self.goOn(at: loop, from: next, node)
            } else if !isFull, loop + 1 < node.shardCount {
                self.goOn(at: loop + 1, from: 0, node)
            } else {
                self.end(node)
            }
        }
    }

    /// Returns whether it is as long as it may be.
    private func add(_ sessions: [ClientSession]) -> Bool {
        let lines = sessions.filter { filter.matches($0) }.map {
            Line(id: $0.info.id, text: Array(($0.listLine + "\n").utf8))
        }
        return found.withLock { found in
            found.lines += lines
            found.bytes += lines.reduce(0) { $0 + $1.text.count }
            return found.bytes > bytesMax
        }
    }

    private func end(_ node: any ClientServices) {
        node.onDesk(RequestNumber(rawValue: number).loop) { $0.sessions.listings.end(self, $0) }
    }

    fileprivate var reply: Reply {
        found.withLock { found in
            guard found.bytes <= bytesMax else {
                return .error(
                    "ERR more clients than client-output-limit allows: filter them by ID")
            }
            found.lines.sort { $0.id < $1.id }
            var text: [UInt8] = []
            text.reserveCapacity(found.bytes)
            for line in found.lines { text += line.text }
            return .verbatim(text)
        }
    }
}
