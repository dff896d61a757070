internal import MartletAdmin
internal import MartletEssentials
internal import MartletMembership

extension NodeAdmin {
    func backup(operation: Int?) throws(AdminError) -> BackupReport {
        backups.report(of: operation)
    }

    func beginBackup(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        let report = try backups.begin(order)
        if case .restore(let selection) = order.task, !selection.isDryRun {
            services.events.record(
                .restore, "node \(number) began to restore from \(order.directory)")
        }
        return report
    }

    func stopBackup(operation: Int?) throws(AdminError) -> BackupReport { backups.stop(operation) }
}
