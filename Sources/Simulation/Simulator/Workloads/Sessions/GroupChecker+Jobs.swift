internal import MartletEngine
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A job sees each key once, with its last acknowledged write, or it fails and says what is
/// missing.
extension GroupChecker {
    mutating func checkJobs(_ group: KeyGroup) {
        for job in group.calls where job.commands[0][0] == Queries.command {
            guard let (endNs, result) = job.end else { continue }
            guard case .array(let rows) = result.field("groups") else {
                if result.errorLine?.message.hasPrefix("the job is missing slots") != true {
                    scene.fail(.jobsWhole, "\(job.text) has failed")
                }
                continue
            }
            if rows.contains(where: { $0.field("keys") != .integer(1) }) {
                scene.fail(.jobsWhole, "\(job.text) has counted a key twice")
            }
            for key in group.keys {
                let writes = group.calls.filter {
                    $0.commands[0][1] == key && $0.startNs <= endNs && !$0.isNotDone
                }
                let seen = rows.first { $0.field("prefix") == .bulk(key) }?.field("sum")?.summary
                check(seen, by: job, after: writes, in: group)
            }
        }
    }

    private mutating func check(
        _ seen: String?, by job: Call, after writes: [Call], in group: KeyGroup
    ) {
        guard let last = writes.last else { return }
        let isSettled =
            last.isAcknowledged(beforeNs: job.startNs)
            && writes.dropLast().allSatisfy { $0.isAcknowledged(beforeNs: last.startNs) }
        if let reason = isSettled ? loss(of: last, in: group) : .presenceUnknown {
            return excuse(.jobsWhole, reason)
        }
        cases.add(Rule.jobsWhole.rawValue)
        (last.isChecked, job.isChecked) = (true, true)
        guard seen != last.commands[0].dropFirst(2).first else { return }
        guard plan.options.consistency.r > 1 || group.mode == .linearizable else {
            return excuse(.jobsWhole, .weakQuorum)
        }
        let key = ObjectKey(Array(last.commands[0][1].utf8), in: KeyGroup.database)
        guard !scene.hasLostAcknowledgedCopy(of: key) else { return excuse(.jobsWhole, .copyLost) }
        scene.fail(
            .jobsWhole,
            "the job at \(job.startNs / 1_000_000) ms has seen \(seen ?? "nothing") after \(last.text)"
        )
    }
}
