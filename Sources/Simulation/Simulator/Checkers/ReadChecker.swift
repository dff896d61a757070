internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// Every value that a client reads was written to that key by somebody, before; a DGET's values
/// are exactly those that its context knows of and that nothing in the context replaces.
final class ReadChecker: Checker {
    let rule = Rule.readsExplained
    private(set) var cases = 0
    /// How far back replaced values are looked for.
    private static let writesMax = 32

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .answered(let number, let reply) = observation,
            let operation = scene.history.operation(number), operation.isAcknowledged
        else { return }
        switch (operation.name, reply) {
        case ("GET", .bulk(let value))
        where StringKey(of: operation.key)?.holdsWrittenValues ?? false:
            cases += 1
            scene.shares.noteJudged(number, by: name)
            checkWritten(value, operation, scene)
        case ("DEXPORT", .bulk(let record))
        where StringKey(of: operation.key)?.holdsWrittenValues ?? false:
            guard let object = try? Object(decoding: record) else {
                return scene.fail(self, "\(operation.text) exported a record that cannot be read")
            }
            cases += 1
            scene.shares.noteJudged(number, by: name)
            for value in object.siblings(nowMs: 0) { checkWritten(value, operation, scene) }
        case ("DGET", .array(let parts)) where StringKey(of: operation.key) == .siblings:
            cases += 1
            scene.shares.noteJudged(number, by: name)
            checkSiblings(parts, operation, scene)
        default: break
        }
    }

    private func checkWritten(
        _ value: [UInt8], _ read: History.Operation, _ scene: Scene
    ) {
        guard let writer = scene.history.writer(of: value), writer.key == read.key else {
            return scene.fail(
                self, "\(read.text) read \(Text.show(value)), which was never written")
        }
        if writer.isRefused {
            scene.fail(self, "\(read.text) read \(Text.show(value)), whose write was refused")
        }
    }

    private func checkSiblings(_ parts: [Reply], _ read: History.Operation, _ scene: Scene) {
        guard parts.count == 2, case .bulk(let token) = parts[0], case .array(let items) = parts[1],
            let context = (try? ContextToken.decode(token, of: read.key.bytes))?.context
        else { return scene.fail(self, "\(read.text) got a malformed reply") }
        let ledger = scene.cluster.ledger
        var shown: [Dot] = []
        for case .bulk(let value) in items {
            checkWritten(value, read, scene)
            let dots = ledger.dots(of: value, read.key)
            shown += dots.filter { context.contains($0) }
            if !dots.contains(where: { context.contains($0) }) {
                scene.fail(self, "\(read.text) shows \(Text.show(value)), not in its context")
            }
        }
        guard !scene.mayBePruned(read.key) else { return scene.excuse(self, .contextPruned) }
        let recent = scene.madeSinceFlush(of: read.key).suffix(Self.writesMax)
        if recent.count == Self.writesMax { scene.excuse(self, .tooManyWrites) }
        // Contexts forget members that are gone, and a restored replica forgets the purged writes
        // that it still had. What those writes have replaced stays so.
        let buried = scene.cluster.buried(key: read.key)
        let wasRestored = scene.cluster.nodes.contains(where: \.wasRestored)
        let retired = recent.filter {
            !context.contains($0) && buried.contains($0)
                && (wasRestored || scene.cluster[Int($0.actor.node.rawValue)].isRetired)
        }
        for dot in recent where context.contains(dot) {
            // Of a value that was written twice one may be replaced and the other shown.
            guard let value = ledger.fact(read.key, dot)?.value,
                ledger.dots(of: value, read.key).count == 1
            else {
                scene.excuse(self, .ambiguousWrite)
                continue
            }
            let others = recent.filter { $0 != dot && context.contains($0) }
            if shown.contains(dot) {
                let coverer = others.last { scene.hasSeen($0, dot, of: read.key) == true }
                guard let coverer else { continue }
                let isTruncated =
                    scene.cluster.options.bounds.tokenExceptions != nil
                    && scene.history.operations(on: read.key).contains {
                        $0.seen.map { $0.contains(coverer) && !$0.contains(dot) } ?? false
                    }
                if scene.excuses(self, .tokenTruncated, if: isTruncated) { continue }
                scene.fail(self, "\(read.text) shows \(Text.show(value)), replaced by \(coverer)")
            } else if recent.count < Self.writesMax,
                (others + retired).allSatisfy({ scene.hasSeen($0, dot, of: read.key) == false })
            {
                scene.fail(self, "\(read.text) hides \(Text.show(value)), which is not superseded")
            }
        }
    }
}
