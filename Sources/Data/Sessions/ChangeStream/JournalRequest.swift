internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP
internal import MartletRecords

/// Asks a member for the next entries of all its journals.
struct JournalRequest: Equatable, Sendable {
    /// What is to be read of one journal.
    struct Part: Sendable {
        let extent: JournalExtent
        let start: JournalPosition
        /// Nil if the journal has nothing new.
        var sequences: ClosedRange<UInt64>?

        var backlog: UInt64 { extent.end.sequence - start.sequence }
    }

    // On the wire: this word; then generation, entries and bytes (varints), and the place.
    private static let word = Array("martlet.changes".utf8)

    let generation: UInt64
    let place: JournalCursor.Place
    /// For all journals together. Each with a backlog still returns an entry.
    let entriesMax: Int
    let bytesMax: Int

    var words: [[UInt8]] {
        var bytes: [UInt8] = []
        for number in [generation, UInt64(entriesMax), UInt64(bytesMax)] {
            bytes.appendVarint(number)
        }
        place.encode(into: &bytes)
        return [Self.word, bytes]
    }

    func serve(on desk: ClientDesk, done: @escaping (Reply) -> Void) {
        let resume = desk.resuming(done)
        let finish: @Sendable (JournalResponse) -> Void = { resume($0.reply) }
        desk.node.gather(origin: desk.index, { $0.host.journalExtents }) { desk, shards in
            let extents = shards.flatMap { $0 ?? [] }.sorted { $0.journal < $1.journal }
            guard !shards.contains(nil), extents.allSatisfy({ $0.generation >= generation }) else {
                return finish(.unavailable)
            }
            do throws(JournalResponse.Gap) {
                let parts = try plan(extents)
                let scans = scans(for: parts)
                guard !scans.isEmpty else { return finish(Self.response(to: parts, [])) }
                desk.host.scan(scans) { finish(Self.response(to: parts, $0)) }
            } catch {
                finish(.gap(error))
            }
        }
    }

    /// Divides the entries among the journals in proportion to their backlogs.
    ///
    /// - Parameter extents: by journal.
    func plan(_ extents: [JournalExtent]) throws(JournalResponse.Gap) -> [Part] {
        guard extents.allSatisfy({ $0.generation == generation }) else { throw .newerGeneration }
        if case .positions(let positions) = place,
            positions.dropFirst(extents.count).contains(where: { $0 != .zero })
        {
            throw .rolledBack
        }
        var parts: [Part] = []
        for extent in extents { parts.append(Part(extent: extent, start: try start(in: extent))) }
        let total = parts.reduce(0) { $0 + Double($1.backlog) }
        for (index, part) in parts.enumerated() where part.backlog > 0 {
            let share = UInt64((Double(entriesMax) * Double(part.backlog) / total).rounded(.up))
            let first = part.start.sequence + 1
            parts[index].sequences = first...part.start.sequence + min(share, part.backlog)
        }
        return parts
    }

    private func start(in extent: JournalExtent) throws(JournalResponse.Gap) -> JournalPosition {
        switch place {
        case .end: return extent.end
        case .since(let ms):
            guard extent.completeSinceMs <= ms else { throw .notCovered }
            return extent.start
        case .positions(let positions):
            let position = positions.dropFirst(extent.journal).first ?? .zero
            guard position.sequence >= extent.start.sequence else { throw .trimmed }
            // A position before the end is checked against its record.
            guard position.sequence < extent.end.sequence || position == extent.end else {
                throw .rolledBack
            }
            return position
        }
    }

    func scans(for parts: [Part]) -> [JournalScan] {
        let share = max(1, bytesMax / max(1, parts.count { $0.sequences != nil }))
        return parts.compactMap { part in
            part.sequences.map {
                JournalScan(journal: part.extent.journal, sequences: $0, bytesMax: share)
            }
        }
    }

    /// - Parameter outcomes: of `scans(for:)`. A scan skips corrupt blocks, which shows as a break
    ///   in the chain of positions.
    static func response(to parts: [Part], _ outcomes: [ScanOutcome]) -> JournalResponse {
        var (outcomes, slices) = (outcomes[...], [JournalResponse.Slice]())
        for part in parts {
            var (records, position) = ([JournalRecord](), part.start)
            if let last = part.sequences?.upperBound {
                guard case .chunk(let found, _) = outcomes.popFirst() else { return .unavailable }
                for stored in found where position.sequence < last {
                    var reader = ByteReader(stored.value)
                    guard let record = try? JournalRecord(from: &reader),
                        record.previous.sequence <= position.sequence
                    else { return .gap(.unreadable) }
                    guard let slice = record.slice(after: position, through: last) else {
                        return .gap(.rolledBack)
                    }
                    records.append(slice)
                    position = slice.end
                }
                guard !records.isEmpty else { return .gap(.unreadable) }
            }
            slices.append(
                .init(start: part.start, records: records, isExhausted: position == part.extent.end)
            )
        }
        return .slices(slices)
    }
}

extension JournalRequest {
    /// Nil for any other request of a peer.
    init?(words: [[UInt8]]) {
        guard words.count == 2, words[0] == Self.word else { return nil }
        var reader = ByteReader(words[1])
        guard let generation = try? reader.readVarint(),
            let entries = try? reader.readVarint(), (1...1 << 20).contains(entries),
            let bytes = try? reader.readVarint(), bytes <= 64 << 20,
            let place = try? JournalCursor.Place(from: &reader)
        else { return nil }
        self.init(
            generation: generation, place: place, entriesMax: Int(entries), bytesMax: Int(bytes))
    }
}
