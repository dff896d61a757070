internal import MartletCausality
internal import MartletRecords

/// When a node has stored a version of a key that is concurrent with the versions before it.
///
/// Between two forks each version has seen the previous one, so nothing is merged.
struct Forks {
    /// The merge of all versions so far. Looked up and never iterated.
    private var contexts: [ObjectKey: CausalContext] = [:]
    private(set) var times = KeyTimes()

    mutating func noteStored(_ context: CausalContext, of key: ObjectKey, atNs timeNs: UInt64) {
        guard var known = contexts[key], !context.includes(known) else {
            return contexts[key] = context
        }
        guard !known.includes(context) else { return }
        known.merge(context)
        contexts[key] = known
        times.note(key, atNs: timeNs)
    }
}
