internal import MartletAdmin

extension NodeAdmin {
    func backup(operation: Int?) throws(AdminError) -> BackupReport {
        backups.report(of: operation)
    }

    func beginBackup(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        try backups.begin(order)
    }

    func stopBackup(operation: Int?) throws(AdminError) -> BackupReport { backups.stop(operation) }
}
