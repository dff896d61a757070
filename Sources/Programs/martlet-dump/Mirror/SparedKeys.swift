internal import MartletClient
internal import MartletCommands
internal import MartletFollowing

/// Decides which keys of a mirror's target are left alone, because it may have their only copies.
final class SparedKeys {
    /// Nil if nothing is spared unasked.
    private let limits: ServerLimits?
    private let requested: KeySelection
    private let neverCopied: KeySelection
    private let hasExclusions: Bool
    /// See `MirrorState.sparedDatabases`.
    var databases: [Int]
    /// The keys in which the target therefore differs from the cluster.
    var omissions = Omissions()
    private var hasWarned = false

    init(_ options: MirrorOptions, _ state: MirrorState, _ limits: ServerLimits) {
        self.limits = options.isForced ? nil : limits
        requested = KeySelection(exclusions: options.exclusions)
        neverCopied = KeySelection(exclusions: options.isForced ? [] : state.exclusions)
        hasExclusions =
            !options.exclusions.isEmpty || !options.isForced && !state.exclusions.isEmpty
        databases = state.sparedDatabases
    }

    /// Whether keys are known or asked to be left alone.
    var sparesAny: Bool { hasExclusions || !databases.isEmpty || omissions.isPartial }

    /// Whether a key that the cluster has, or reports as changed, is mirrored.
    func allowsCopy(of key: Key) -> Bool {
        guard !requested.excludes(key.bytes) else { return false }
        guard neverCopied.excludes(key.bytes) else { return true }
        omissions.note("written in the cluster, but excluded by 'follow'", name: key.bytes)
        return false
    }

    /// Whether to ask the cluster for a key of the target.
    func mayBeStale(_ key: Key) -> Bool {
        guard !requested.excludes(key.bytes), !neverCopied.excludes(key.bytes) else { return false }
        guard key.bytes.count > KeyRequest.keySizeMax else { return true }
        omissions.note("not deleted, since the cluster cannot hold it", name: key.bytes)
        return false
    }

    /// Those of the keys, which the cluster lacks, that it may once have had.
    func deletable(among keys: [Key], in database: Int, of target: MirrorTarget) async throws
        -> [Key]
    {
        guard let limits, !keys.isEmpty else { return keys }
        guard !databases.contains(database) else {
            let reason = "not deleted, since database \(database) was empty in the cluster"
            for key in keys { omissions.note(reason, name: key.bytes) }
            return []
        }
        guard let facts = try await target.describe(keys, in: database) else {
            if !hasWarned {
                RedisMirror.report(
                    "warning: the target denies TYPE or MEMORY USAGE, so keys that the cluster "
                        + "cannot hold are deleted too")
            }
            hasWarned = true
            return keys
        }
        return keys.filter { key in
            guard let (type, size) = facts[key],
                !SourceReader.supports(type: type) || !limits.surelyHolds(type: type, size: size)
            else { return true }
            omissions.note("not deleted, since the cluster may not hold it", name: key.bytes)
            return false
        }
    }
}
