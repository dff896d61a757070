internal import MartletCausality
internal import MartletConsensus
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
public import MartletRecords

/// Merges two records of one key from SST files whose order is lost, so that either may be newer.
public enum Salvage {
    /// - Parameter own: what was found so far.
    /// - Returns: what to store; nil: nothing, or what is there already.
    public static func merge(
        _ family: Family, _ key: [UInt8], _ own: [UInt8]?, _ found: [UInt8]
    ) -> [UInt8]? {
        switch family {
        // The head's hash shows whether it is the right version of the cell.
        case .objects where RecordKey.head(ofCell: key.span) != nil: own ?? found
        case .objects: mergeObjects(own, found)
        case .meta: mergeFacts(key, own, found)
        // Delivering a hint again is harmless, and accounts are recounted.
        case .hints: own ?? found
        // Trees are recounted.
        case .trees: nil
        }
    }

    /// The newer object's context includes what it has superseded.
    private static func mergeObjects(_ own: [UInt8]?, _ found: [UInt8]) -> [UInt8]? {
        guard let other = try? Object(head: found) else { return nil }
        guard let own, var object = try? Object(head: own) else { return found }
        // Outlines cannot be merged. Both records are one replica's, so one has seen the other.
        guard object.cellGeneration == nil, other.cellGeneration == nil else {
            return object.context.includes(other.context) ? own : found
        }
        // The directory may be of an earlier level.
        _ = object.mergeAtLevel4(other, nowMs: nil)
        return object.encoded()
    }

    /// Numbers only grow, topologies follow each other, and a later snapshot of the log has all
    /// that an earlier one has.
    private static func mergeFacts(
        _ key: [UInt8], _ own: [UInt8]?, _ found: [UInt8]
    ) -> [UInt8]? {
        // An entry that was removed since would be one that nobody has agreed to.
        guard !key.starts(with: NodeFactKey.raftEntries) else { return nil }
        // Partition logs are recovered from the other replicas.
        guard !key.starts(with: LogRecords.keysStart) else { return nil }
        // An intent may have been resolved long ago.
        guard !key.starts(with: IntentRecord.keysStart),
            !key.starts(with: BallotRecords.intentsStart)
        else { return nil }
        guard let own else { return found }
        switch key {
        case NodeFactKey.epochCeiling, NodeFactKey.trustHorizon, NodeFactKey.life,
            NodeFactKey.uncleanStarts, NodeFactKey.flushBegun, NodeFactKey.formatVersion,
            NodeFactKey.scriptFlush, NodeFactKey.functions:
            return own.lexicographicallyPrecedes(found) ? found : own
        case NodeFactKey.topology: return later(own, found, Topology.init(from:)) { $0.epoch }
        case NodeFactKey.raftBallot: return later(own, found, RaftBallot.init(from:)) { $0.term }
        case NodeFactKey.raftSnapshot:
            return later(own, found, RaftSnapshot.init(from:)) { $0.position.index }
        // Each begins with a number that only grows.
        case _
        where key.starts(with: NodeFactKey.script(sha: ""))
            || key.starts(with: BallotRecords.ceilingsStart):
            return own.lexicographicallyPrecedes(found) ? found : own
        // An old one would say that the last flush was not finished.
        case _ where key.starts(with: FlushMark.keysStart):
            let stamps = [own, found].map { (try? FlushMark(key: key, value: $0))?.stamp ?? 0 }
            return stamps[0] < stamps[1] ? found : own
        // Written once, or rewritten by each start.
        default: return own
        }
    }

    private static func later<Value>(
        _ own: [UInt8], _ found: [UInt8],
        _ decode: (inout ByteReader) throws(DecodingError) -> Value, by age: (Value) -> UInt64
    ) -> [UInt8] {
        func ageFound(in bytes: [UInt8]) -> UInt64? {
            var reader = ByteReader(bytes)
            do throws(DecodingError) {
                return age(try decode(&reader))
            } catch {
                return nil
            }
        }
        guard let foundAge = ageFound(in: found) else { return own }
        return ageFound(in: own).map { $0 >= foundAge } ?? false ? own : found
    }
}
