internal import MartletHistories
internal import MartletPlacement

extension GroupChecker {
    /// Holds each reply to one order of the calls or, where that is excused, to their merge.
    mutating func checkReplies(_ group: KeyGroup, _ excuses: GroupExcuses) {
        let calls = group.calls.filter(\.isModeled)
        var (inOrder, excused): ([Call], [Call]) = ([], [])
        for call in calls where call.isAcknowledged {
            if let reason = excuses.order(of: call) {
                excuse(.strictlySerializable, reason)
                excused.append(call)
            } else {
                inOrder.append(call)
            }
        }
        if !checkOrder(of: inOrder, among: calls, group, excuses) { excused += inOrder }
        guard !excused.isEmpty, group.mode != .linearizable else { return }
        let onMajorities = Set(calls.filter(excuses.usesMajority).map(ObjectIdentifier.init))
        let model = MergeModel(calls, evictable: group.evictableKeys) {
            onMajorities.contains(ObjectIdentifier($0))
        }
        for call in excused {
            let reason = excuses.merge(of: call)
            let defect = reason == nil ? model.defect(of: call) : nil
            check(
                .writesMerge, holds: defect == nil, unless: reason,
                "\(call.text), but \(defect ?? "")")
            if reason == nil, !excuses.promisesOrder(call) { call.isChecked = true }
        }
    }

    /// One order, consistent with real time, explains the replies of `checked`. Returns false if
    /// the search is too long.
    private mutating func checkOrder(
        of checked: [Call], among all: [Call], _ group: KeyGroup, _ excuses: GroupExcuses
    ) -> Bool {
        let identifiers = Set(checked.map(ObjectIdentifier.init))
        let calls = all.filter {
            identifiers.contains(ObjectIdentifier($0)) || excuses.mayBeSeen($0)
        }
        var operations = calls.map { call in
            let end = identifiers.contains(ObjectIdentifier(call)) ? call.end : nil
            return Linearizability<RedisModel>.Operation(
                startNs: call.ticks.start, endNs: end == nil ? nil : call.ticks.end
            ) {
                var model = $0
                return model.run(call, reply: end?.reply) ? model : nil
            }
        }
        for call in calls where call.end == nil && call.commands[0][0] == "BLPOP" {
            operations.append(
                .init(startNs: call.ticks.start, endNs: nil) { $0.reinserting(after: call) })
        }
        let evictable = group.evictableKeys
        func search() -> Linearizability<RedisModel>.Verdict {
            Linearizability(operations).check(from: RedisModel()) {
                evictable.compactMap($0.evicting)
            }
        }
        let verdict = search()
        if verdict == .linearizable, group.mode != .available {
            for (index, call) in calls.enumerated() where operations[index].isAcknowledged {
                operations[index].predecessors = call.predecessors.compactMap { earlier in
                    calls.firstIndex { $0 === earlier }
                }.filter { operations[$0].isAcknowledged }
            }
            if case .impossible(let index) = search() {
                scene.fail(
                    .strictlySerializable, "a pipeline is reordered near \(calls[index].text)")
            }
        }
        switch verdict {
        case .linearizable:
            for call in checked { call.isChecked = true }
            cases.add(Rule.strictlySerializable.rawValue, checked.count)
            ordered += checked.count
        case .undecided: excuse(.strictlySerializable, .searchTooLong, count: checked.count)
        case .impossible(let index):
            scene.fail(.strictlySerializable, "no order explains \(calls[index].text)")
        }
        return verdict != .undecided
    }
}
