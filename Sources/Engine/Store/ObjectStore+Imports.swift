internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// `DIMPORT`: values come in under the dots that they had elsewhere, where that is safe. See
/// "Imported keys" in docs/internals/replication.md.
extension ObjectStore {
    /// The key is as the record has it, under the same dots.
    private static let kept = Reply.simple("KEPT")
    /// It shows the same already, under others.
    private static let same = Reply.simple("SAME")
    /// Nothing was done: the values need writes of their own.
    private static let unfit = Reply.simple("UNFIT")

    /// - Parameter shown: the object that it is judged by instead of the one in `slot`.
    @inline(never)
    mutating func evaluate(
        importing record: [UInt8], slot: Int, as shown: ReadObject?, _ scope: inout Scope
    ) -> Evaluation {
        let (actorsMax, nowMs) = (scope.settings.contextActorsMax, scope.now.wallMs)
        let decoded: Object?
        do {
            // Beside its siblings a key has a share or a deadline for each actor.
            let entriesMax = scope.settings.siblingsMax + actorsMax
            decoded = try Object(importing: record, actorsMax: actorsMax, entriesMax: entriesMax)
        } catch {
            return .reply(.error("ERR invalid record: pass on what DEXPORT answered"))
        }
        guard var incoming = decoded, incoming.isLive(nowMs: nowMs) else {
            return .reply(Self.unfit)
        }
        let present = shown?.object ?? copy(slot: slot)
        if present.stands(for: incoming, nowMs: nowMs) { return .reply(Self.kept) }
        if isWithinBounds(incoming, scope), areDotsNew(incoming, present, slot: slot, scope) {
            let latest = max(incoming.latestStamp, present.latestStamp)
            incoming.restamp { scope.dots.nextStamp(after: latest, scope.now) }
            // What is cut from a full context is forgotten, too; and the write adds an actor.
            if let result = present.replaced(by: incoming, nowMs: nowMs),
                result.context.actorCount < actorsMax
            {
                guard !scope.isSpaceLow else { return .reply(ClientError.diskFull) }
                return .write(Self.kept, .imported(result))
            }
        }
        return .reply(present.showsSame(as: incoming, nowMs: nowMs) ? Self.same : Self.unfit)
    }

    /// Those of what clients write. Stamps are bounded more closely than those of peers: at the
    /// limit they would draw this node's clock to where the others refuse it.
    private func isWithinBounds(_ incoming: Object, _ scope: Scope) -> Bool {
        incoming.valueSizeMax <= scope.settings.valueSizeMax
            && incoming.payloadSize <= scope.siblingBytesMax
            && Life.isPlausible(incoming.context.newestEpochMs(), wallMs: scope.now.wallMs)
            && incoming.latestStamp.wallMs
                <= scope.now.wallMs + ObjectCache.Slot.clockDifferenceMsMax
    }

    /// Whether the dots that `present` does not know have never been here. One that was, and is
    /// forgotten, may be remembered as replaced by some replica, hint or old disk.
    private func areDotsNew(
        _ incoming: Object, _ present: Object, slot: Int, _ scope: Scope
    ) -> Bool {
        guard !cache[slot].isStandIn, present.context.hasRoom(for: incoming.context),
            present.latestStamp <= scope.dots.stampLimit(scope.now)
        else { return false }
        let cutMs = trees.whole.cutMs(of: scope.routing.partition(of: cache[slot].key))
        return incoming.entries.allSatisfy { entry in
            present.context.contains(entry.dot)
                || entry.stamp.wallMs > cutMs && entry.stamp > scope.routing.flushStamp
        }
    }
}
