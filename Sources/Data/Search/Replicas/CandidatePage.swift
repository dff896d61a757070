internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

/// The candidates that one replica has in a range of positions, in their order.
struct CandidatePage: Sendable {
    struct Candidate: Sendable {
        let position: Position
        /// Of the key's version.
        let fingerprint: UInt64
        /// In `bytes`.
        let owner: Range<Int>
        /// The rest is known only to a lead.
        var sortKey: Range<Int>?
        var verdict = Verdict()
        var isMatch = false
        var distance: Double?
        var score = 0.0

        /// On the wire: never change these two.
        var bucket: Int { Int(position.rawValue % UInt64(CandidatePage.bucketCount)) }
        var digest: UInt64 {
            var inner = SeededRandom(seed: fingerprint)
            var outer = SeededRandom(seed: position.rawValue ^ inner.next())
            return outer.next()
        }
    }

    /// Replicas compare the sums of so many buckets, and the keys of those that differ.
    static let bucketCount = 64

    var candidates: [Candidate] = []
    var bytes: [UInt8] = []
    /// Keys about which this replica's records do not decide.
    var disputed: [ObjectKey] = []
    /// The first position that was not read; nil if all were.
    var next: Position?
    /// The slots that it has no index of.
    var unindexed = SlotSet()

    var memorySize: Int { bytes.count + candidates.count * MemoryLayout<Candidate>.stride }

    func key(of candidate: Candidate) -> ObjectKey { ObjectKey(owner: bytes[candidate.owner]) }

    /// Visits the candidates that a checker has too.
    private func forEach(in check: Check, _ share: KeyShare?, _ body: (Candidate) -> Void) {
        var rest = candidates[...]
        for run in check.slots.ranges.map(SlotSet.positions(of:)) {
            rest = rest.drop { $0.position < run.lowerBound }
            for candidate in rest.prefix(while: { $0.position <= run.upperBound })
            where share?.contains(key(of: candidate).bytes) ?? true {
                body(candidate)
            }
        }
    }

    func digests(for check: Check, _ share: KeyShare?) -> [UInt64] {
        var sums = [UInt64](repeating: 0, count: Self.bucketCount)
        forEach(in: check, share) { sums[$0.bucket] &+= $0.digest }
        return sums
    }

    /// The versions in some buckets.
    ///
    /// - Parameter buckets: a bit for each.
    func versions(in buckets: UInt64, for check: Check, _ share: KeyShare?) -> [KeyVersion] {
        var versions: [KeyVersion] = []
        guard buckets != 0 else { return versions }
        forEach(in: check, share) {
            guard buckets >> $0.bucket & 1 == 1 else { return }
            versions.append(KeyVersion(key: key(of: $0), fingerprint: $0.fingerprint))
        }
        return versions
    }
}

struct KeyVersion: Hashable, Sendable {
    let key: ObjectKey
    let fingerprint: UInt64
}
