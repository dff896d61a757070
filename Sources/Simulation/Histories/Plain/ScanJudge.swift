/// A whole scan, from the first page to the last: what its client saw, and when.
public struct ScanRecord: Sendable {
    public var calledNs: Int64
    public var answeredNs: Int64
    /// How many replicas were to show each page.
    public var replicas: Int
    /// In the order in which they were shown.
    public var keys: [[UInt8]]
    /// Whether these are all, and not only the one that was asked for.
    public var isWhole: Bool

    public init(
        calledNs: Int64, answeredNs: Int64, replicas: Int, keys: [[UInt8]], isWhole: Bool = true
    ) {
        self.calledNs = calledNs
        self.answeredNs = answeredNs
        self.replicas = replicas
        self.keys = keys
        self.isWhole = isWhole
    }
}

/// Judges which keys a scan has shown: each that was there before it and stayed, once; none that
/// had been removed before it and stayed away; none that nobody wrote.
public struct ScanJudge {
    /// What a scan has to show of a key.
    public enum Presence: Sendable, Equatable { case there, absent, unknown }

    private let rules: JudgeRules

    public init(_ rules: JudgeRules) { self.rules = rules }

    /// - Parameters:
    ///   - records: all commands on the key.
    ///   - damagedNs: when a disk first lost something of the key that was acknowledged.
    public func defect(
        in scan: ScanRecord, of key: [UInt8], _ records: [CommandRecord], damagedNs: Int64? = nil
    ) -> Defect? {
        let count = scan.keys.count { $0 == key }
        let name = String(decoding: key, as: UTF8.self)
        if count > 1 { return Defect(.invented, name, "a scan shows it \(count) times") }
        if damagedNs ?? .max <= scan.answeredNs { return nil }
        switch presence(in: scan, records) {
        case .there where count == 0 && scan.isWhole:
            return Defect(.lost, name, "a scan does not show it, and it was there all the time")
        case .absent where count == 1:
            return Defect(.returned, name, "a scan shows it, and it was not there")
        default: return nil
        }
    }

    public func presence(in scan: ScanRecord, _ records: [CommandRecord]) -> Presence {
        var acts: [Act] = []
        for record in records where record.calledNs <= scan.answeredNs {
            guard let command = PlainCommand(record.words) else {
                if record.words.first.map(PlainCommand.name) == "DEXPORT" { continue }
                // With contexts it may do either.
                return .unknown
            }
            let act = Act(record: record, command: command)
            if act.mayHaveWritten { acts.append(act) }
        }
        let makers = acts.filter(\.mayMake)
        guard !makers.isEmpty else { return .absent }
        let known = acts.filter { act in
            act.isStrict && act.hasWritten && act.record.endNs < scan.calledNs
                && act.record.w + scan.replicas > act.record.numbers.n
        }
        let removers = acts.filter { mayRemove($0) }
        // A change keeps the deadline that it finds: that may come at any time after it.
        let mayHaveDeadline = acts.contains { $0.deadline(rules) != nil }
        let isThere = known.contains { maker in
            maker.mayMake && !mayRemove(maker) && (maker.setsForEver || !mayHaveDeadline)
                && removers.allSatisfy { remover in
                    // A value that no majority had can win by its timestamp, and then expire.
                    remover.record.endNs < maker.record.calledNs
                        && (remover.isStrict || remover.deadline(rules) == nil)
                }
        }
        if isThere { return .there }
        let isAbsent = known.contains { remover in
            remover.removes
                && makers.allSatisfy { $0.isStrict && $0.record.endNs < remover.record.calledNs }
        }
        return isAbsent ? .absent : .unknown
    }

    /// Whether the key may be gone after it, at once or at a deadline.
    private func mayRemove(_ act: Act) -> Bool { act.removes || act.deadline(rules) != nil }
}

extension Act {
    /// Whether the key may be there after it though it was not before.
    fileprivate var mayMake: Bool {
        switch command {
        case .set, .append, .overwrite, .setBit, .bitField, .add, .addDecimal: mayHaveWritten
        default: false
        }
    }

    /// Whether what it writes has no deadline, whatever was there.
    fileprivate var setsForEver: Bool {
        if case .set(_, _, .remove, _) = command { true } else { false }
    }

    fileprivate var removes: Bool {
        switch command {
        case .getDelete, .delete, .deleteUnchanged, .flush: mayHaveWritten
        default: false
        }
    }
}
