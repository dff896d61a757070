internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

extension TextStatistics {
    /// They are exact up to so many keys.
    private static let sampleCount = 256
    /// Of objects that are not indexed yet, most of which may have other prefixes.
    private static let scannedMax = 4096
    /// Long texts and long queries make the sample smaller: see `Matcher.work`.
    private static let workMax = 64 << 20
    /// The postings of a term with fewer keys in the sample are counted, since the sample's error
    /// would exceed a fifth.
    private static let rareCount = 25
    /// Of one such term, and of all.
    private static let (postingsMax, allPostingsMax) = (2048, 32_768)

    /// Keys are spread evenly over the ring, so a lead's first ones are a sample of all.
    init(sampling runs: [CandidateReader.Run], _ order: PageOrder, _ postings: PostingReader)
        throws(ReadFailure)
    {
        let (index, terms) = (order.query.index, order.query.request.terms)
        var (count, length, scannedCount, end) = (0, 0.0, 0, Position?.none)
        var (counts, row) = (terms.map { _ in 0 }, Row(of: index.schema))
        let matcher = Matcher(order.query.request, nowMs: order.task.nowMs)
        func goesOn(at position: Position) -> Bool {
            if count >= Self.sampleCount || scannedCount >= Self.scannedMax
                || matcher.work > Self.workMax
            {
                end = position
            }
            return end == nil
        }
        func note(_ row: Row) {
            guard row.state == .shown else { return }
            (count, length) = (count + 1, length + row.length(index.schema))
            for term in terms.indices where matcher.has(terms[term], row) {
                counts[term] += 1
            }
        }
        for (positions, isIndexed) in runs where end == nil {
            if isIndexed {
                try postings.snapshot.scanRows(index.keys, positions) { owner, record in
                    guard goesOn(at: Position(ownerAt: 0, in: owner)) else { return false }
                    row.load(record)
                    note(row)
                    return true
                }
                continue
            }
            let reader = ObjectReader(postings.snapshot, flushStamp: order.flushStamp)
            try reader.scan(positions) { key, record in
                guard goesOn(at: key.position) else { return false }
                scannedCount += 1
                if index.covers(key),
                    let contents = reader.contents(of: key, record, in: [index])[0]
                {
                    note(index.schema.row(of: contents))
                }
                return true
            }
        }
        self.init()
        let scale = 1 / (end.map(order.own.slots.share(before:)) ?? 1)
        (keyCount, meanLength) = (Double(count) * scale, length / Double(max(count, 1)))
        let limit = min(Self.postingsMax, Self.allPostingsMax / max(terms.count, 1))
        for (term, found) in zip(terms, counts) {
            var frequency = Double(found) * scale
            if end != nil, found < Self.rareCount, runs.allSatisfy(\.isIndexed) {
                let owners = try postings.owners(of: [term], limit: limit)
                frequency = owners.map { Double(Set($0).count) } ?? max(frequency, Double(limit))
            }
            frequencies.append(frequency)
        }
    }
}
