internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletHashSlots
internal import MartletPlacement
internal import MartletRESP

/// CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT: the live keys of one hash slot, which are one
/// range of positions.
struct SlotQuery {
    let slot: UInt16
    /// Keys to be answered; nil when they are only to be counted.
    private let keysMax: Int?

    init(_ command: CommandID, _ arguments: [[UInt8]]) throws(CommandFailure) {
        guard let number = Int64(decimal: arguments[2]) else { throw Self.notAnInteger }
        let isSlot = 0..<Int64(slotCount) ~= number
        if command == .clusterGetKeysInSlot {
            guard let count = Int64(decimal: arguments[3]) else { throw Self.notAnInteger }
            guard isSlot, count >= 0 else {
                throw CommandFailure("ERR Invalid slot or number of keys")
            }
            keysMax = Int(count)
        } else {
            guard isSlot else { throw CommandFailure("ERR Invalid slot") }
            keysMax = nil
        }
        slot = UInt16(number)
    }

    private static let notAnInteger = CommandFailure(
        "ERR value is not an integer or out of range")

    /// Answers from what the node holds, page after page.
    func run(on host: any ClientHost, bytesMax: Int, _ answer: @escaping (Reply) -> Void) {
        let width: UInt64 = 1 << 50
        let first = UInt64(slot) * width
        let positions = Position(rawValue: first)...Position(rawValue: first + (width - 1))
        step(on: host, positions, Found(bytesMax: bytesMax), answer)
    }

    /// What many closures go on with: it is not copied.
    private final class Found {
        var keys: [Reply] = []
        var count = 0
        var bytesLeft: Int

        init(bytesMax: Int) { bytesLeft = bytesMax }
    }

    private func step(
        on host: any ClientHost, _ positions: ClosedRange<Position>, _ found: Found,
        _ answer: @escaping (Reply) -> Void
    ) {
        let wanted = keysMax.map { $0 - found.keys.count } ?? .max
        guard wanted > 0 else { return answer(.array(found.keys)) }
        let scan = PageScan(
            positions: positions, recordsMax: PageScan.pageRecordsMax, keysMax: wanted)
        host.readHeld(scan) { [weak host] scanned in
            switch scanned {
            case .failed(let reply): answer(reply)
            case .page(let page):
                found.count += page.keys.count
                if keysMax != nil {
                    for key in page.keys.prefix(wanted) {
                        found.keys.append(.bulk(key))
                        found.bytesLeft -= key.count + KeyWalk.bulkOverhead
                    }
                    guard found.bytesLeft > 0 else {
                        return answer(
                            .error("ERR more keys than client-output-limit allows: ask for fewer"))
                    }
                }
                guard let next = page.next, let host else {
                    return answer(
                        keysMax == nil ? .integer(Int64(found.count)) : .array(found.keys))
                }
                step(on: host, next.position...positions.upperBound, found, answer)
            }
        }
    }
}
