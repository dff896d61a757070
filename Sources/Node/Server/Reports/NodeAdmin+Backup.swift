internal import MartletAdmin

extension NodeAdmin {
    func backup() throws(AdminError) -> BackupReport { backups.report }

    func beginBackup(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        try backups.begin(order)
    }

    func stopBackup() throws(AdminError) -> BackupReport { backups.stop() }
}
