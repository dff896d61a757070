internal import MartletPlacement

extension GroupChecker {
    /// A group's first call writes its first key, and its second call the key without a bound.
    /// Nothing else writes these two.
    mutating func checkCache(_ group: KeyGroup) {
        for (call, place) in zip(group.calls, [0, 2]) where call.token != nil {
            let exists = !group.contents[place].isEmpty
            let isEvicted = group.evictedKeys.contains(group.keys[place])
            let mustStay = place == 2 || group.mode == .linearizable
            let rule: Rule =
                call.isNotDone ? .refusalsHold : mustStay ? .onlyCachesEvict : .evictedKeysStayAway
            guard call.isNotDone || (mustStay ? call.isAcknowledged : isEvicted) else { continue }
            cases.add(rule.rawValue)
            if loss(of: call, in: group) == nil { call.isChecked = true }
            guard exists != (rule == .onlyCachesEvict) else { continue }
            if !call.isNotDone, let reason = loss(of: call, in: group) {
                excuse(rule, reason)
            } else {
                scene.fail(rule, "the key of \(call.text) \(exists ? "exists" : "is gone")")
            }
        }
    }
}
