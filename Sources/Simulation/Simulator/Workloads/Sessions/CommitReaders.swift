internal import MartletPlacement
internal import MartletRecords

/// Two clients that read across a commit in progress. One reads a key that has its write, and the
/// other then reads a key that does not have it yet.
final class CommitReaders {
    private let cluster: Cluster
    private let first: SessionClient
    private let second: SessionClient
    private var commits: PartialCommits

    init(_ scene: Scene) {
        (first, second) = (SessionClient(scene), SessionClient(scene))
        (cluster, commits) = (scene.cluster, PartialCommits(scene.cluster))
    }

    var isBusy: Bool { first.isBusy || second.isBusy }

    func step(_ groups: [KeyGroup]) {
        guard let commit = commits.next(), !isBusy,
            let group = groups.last(where: { $0.objectKeys.contains(commit.written) }),
            !group.feature.requests.isEmpty, group.objectKeys.contains(commit.unwritten),
            let node = cluster.replicas(of: commit.unwritten).last(where: mayUse),
            mayUse(commit.node)
        else { return }
        second.connect(to: node, loop: loop(of: commit.unwritten, on: node))
        first.connect(to: commit.node, loop: loop(of: commit.written, on: commit.node)) {
            [unowned self] in
            first.make(read(commit.written, in: group), in: group) { [unowned self] in
                if second.isReady { second.make(read(commit.unwritten, in: group), in: group) }
            }
        }
    }

    private func mayUse(_ node: Int) -> Bool { cluster.node(for: .sessions, drawn: node) == node }

    private func loop(of key: ObjectKey, on node: Int) -> Int {
        cluster.sharding(of: node).shard(of: key.position)
    }

    private func read(_ key: ObjectKey, in group: KeyGroup) -> Call {
        let words = group.feature.read(String(decoding: key.bytes, as: UTF8.self))
        return Call(.plain, [words], startNs: cluster.timeNs)
    }
}
