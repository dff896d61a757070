internal import MartletBackups

extension Setting {
    static let backups: [Setting] = [
        Setting(
            .backups, "backup-destination", \.backupDestination,
            CheckedText(placeholder: "LOCATION", rule: BackupLocation.rule) {
                ![nil, .snapshots].contains(BackupLocation($0))
            },
            default: "", isChangeable: true, "destination of scheduled backups",
            """
            A directory or s3://BUCKET/PREFIX. Set it on every node: one of them makes each backup,
            and another takes over if that one is down.
            """),
        Setting(
            .backups, "backup-period", \.backupPeriodSeconds, TimeSpan(.seconds, 1...31_536_000),
            default: "3600", isChangeable: true, "time between scheduled backups",
            """
            It limits how many recent writes a restore can lose. A failed backup is retried within a
            minute.
            """),
        Setting(
            .backups, "backup-keep", \.backupsKept, Count(1...10_000), default: "48",
            isChangeable: true, "how many backups the schedule keeps",
            """
            After each scheduled backup, older ones in 'backup-destination' are removed, including
            those made with martletctl.
            """),
        Setting(
            .backups, "snapshot-period", \.snapshotPeriodSeconds, TimeSpan(.seconds, 0...86_400),
            default: "0", isChangeable: true, "time between local snapshots (0: none)",
            """
            A snapshot is a backup that stays on the members' own disks, as hard links, so that
            `martletctl restore snapshots@TIME` can undo a mistake. Writes pause briefly for each.
            Unless it is 0, FLUSHALL and FLUSHDB take one first. Set it on every node.
            """),
        Setting(
            .backups, "snapshot-age", \.snapshotAgeSeconds, TimeSpan(.seconds, 1...31_536_000),
            default: "86400", isChangeable: true, "how long snapshots are kept",
            """
            They are thinned out as they age. Until a snapshot is removed, it keeps deleted and
            overwritten data on the disk.
            """),
        Setting(
            .backups, "snapshot-free-percent", \.snapshotFreePercent, Count(0...100),
            default: "15", isChangeable: true, "share of the disk that snapshots leave free",
            """
            Twice the space at which writes stop (see 'disk-floor') comes on top. With less free,
            the node removes its oldest snapshots, and takes no new ones.
            """),
        Setting(
            .backups, "s3-endpoint", \.s3Endpoint,
            CheckedText(placeholder: "URL", rule: "https://HOST[:PORT] or http://HOST[:PORT]") {
                text in
                let parts = text.split(separator: "://")
                return parts.count == 2 && ["http", "https"].contains(parts[0])
                    && BackupLocation.isPlain(String(parts[1].filter { !":[]".contains($0) }))
            },
            default: "", "address of S3 or a compatible store",
            """
            For example https://s3.eu-west-1.amazonaws.com. The bucket goes into the path. Redirects
            and the proxy variables of the environment are ignored.
            """),
        Setting(
            .backups, "s3-region", \.s3Region,
            CheckedText(
                placeholder: "REGION", rule: "letters, digits and . - _",
                isValid: BackupLocation.isPlain),
            default: "us-east-1", "region for which S3 requests are signed",
            """
            For S3 it must be the bucket's region. Most other stores accept the default.
            """),
        Setting(
            .backups, "s3-credentials-file", \.s3CredentialsFile,
            BoundedText(range: 0...4000, placeholder: "FILE"),
            default: "", "file with the access key for S3",
            """
            In the format of the AWS credentials file: aws_access_key_id, aws_secret_access_key and
            optionally aws_session_token. It is read for each request, so it can be replaced at any
            time.
            """),
        Setting(
            .backups, "s3-ca-file", \.s3CAFile, BoundedText(range: 0...4000, placeholder: "FILE"),
            default: "", "CA certificates for 's3-endpoint'",
            """
            A PEM file, for a store whose certificate the system does not trust.
            """),
    ]
}

/// Empty, or a text that follows a rule. Slashes at its end are dropped.
private struct CheckedText: SettingType {
    let placeholder: String
    let rule: String
    let isValid: @Sendable (String) -> Bool

    func parse(_ text: String) -> String? {
        let trimmed = String(text.reversed().drop { $0 == "/" }.reversed())
        return text.isEmpty || isValid(trimmed)
            ? BoundedText(range: 0...4000, placeholder: placeholder).parse(trimmed) : nil
    }

    func format(_ value: String) -> String { value }
}
