import MartletBackups
import Testing

@Suite struct SnapshotRetentionTests {
    private func part(_ name: String, at time: Int) -> BackupPart {
        BackupPart(
            folder: "node-1", number: time, time: time,
            note: BackupNote(name: name, cluster: "c", node: 1, epoch: 1, members: [1]))
    }

    @Test(arguments: [7, 60]) func `gaps grow with age, and the count stays small`(period: Int) {
        var (parts, now) = ([BackupPart](), 1_800_000_013)
        for _ in 0..<100_000 / period {
            now += period
            parts.append(part("auto-", at: now))
            let obsolete = SnapshotRetention.obsolete(parts, now: now, ageMax: 86_400).map(\.number)
            parts.removeAll { obsolete.contains($0.number) }
        }
        #expect(parts.count < 100)
        #expect((64_800...86_400).contains(now - parts[0].time))
        for (earlier, later) in zip(parts, parts.dropFirst()) {
            let age = now - earlier.time
            #expect(later.time - earlier.time <= period + age / (age < 900 ? 16 : 4))
        }
        if period == 60 { #expect(parts.count { now - $0.time < 900 } == 15) }
    }

    @Test func `the first of many flushes stays, and so do an operator's snapshots`() {
        let parts = [
            part("auto-", at: 4096), part("flush-", at: 4097), part("mine", at: 4098),
            part("flush-", at: 4099), part("mine too", at: 4100),
        ]
        #expect(SnapshotRetention.obsolete(parts, now: 4900, ageMax: 86_400).isEmpty)
        #expect(SnapshotRetention.obsolete(parts, now: 9000, ageMax: 86_400) == [parts[3]])
        #expect(SnapshotRetention.obsolete(parts, now: 99_000, ageMax: 86_400) == parts)
    }
}
