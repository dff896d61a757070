internal import MartletEssentials
internal import MartletMembership

/// Finds the problems that one member's statistics show: see `StatisticsReport` for the fields.
///
/// A field that is missing, as from an earlier release, shows no problem.
struct MemberSymptoms {
    /// A problem without its subject, so that members with the same one share a line.
    private struct Symptom: Hashable {
        let kind: Problem.Kind
        /// What follows "node 3" and "nodes 3, 4".
        let singular: String
        let plural: String
        let remedy: String

        init(_ kind: Problem.Kind, is state: String, remedy: String) {
            (self.kind, singular, plural, self.remedy) = (
                kind, "is \(state)", "are \(state)", remedy
            )
        }

        init(_ kind: Problem.Kind, has fault: String, remedy: String) {
            (self.kind, singular, plural, self.remedy) = (
                kind, "has \(fault)", "have \(fault)", remedy
            )
        }
    }

    private static let hourSeconds = 3600
    private static let daySeconds = 86_400
    private static let stuckShownMax = 8

    private let statistics: JSON
    private let storesData: Bool

    static func problems(
        of reports: [(node: NodeNumber, json: JSON)], in topology: Topology
    ) -> [Problem] {
        let found = reports.flatMap { node, json in
            let storesData = topology.member(node).map(topology.storesData) ?? false
            return Self(statistics: json, storesData: storesData).all.map {
                (node: node, symptom: $0)
            }
        }
        let notes = reports.flatMap { node, json in
            texts(json["warnings"]).map { (node: node, text: $0) }
        }
        return found.grouped(by: \.symptom).map { group in
            let (nodes, symptom) = (group.map(\.node), group[0].symptom)
            let predicate = nodes.count == 1 ? symptom.singular : symptom.plural
            return Problem(
                symptom.kind, nodes: nodes, "\(nodes.named) \(predicate)", remedy: symptom.remedy)
        }
            + notes.grouped(by: \.text).map { group in
                let nodes = group.map(\.node)
                return Problem(
                    .settings, nodes: nodes, "\(group[0].text) (\(nodes.named))",
                    remedy: "change the settings, unless this is intended")
            }
    }

    private static func texts(_ list: JSON?) -> [String] {
        list?.elements.compactMap(\.string) ?? []
    }

    private var all: [Symptom] {
        let causes = [clock, fullDisk, corruption].compactMap(\.self)
        let others = [
            causes.isEmpty ? unreadiness : nil, fillingDisk, stuckLogs, fallbacks, errors, overload,
            oldHints, droppedHints, repair, tombstones, backup,
        ]
        return causes + others.compactMap(\.self) + certificates
    }

    private func number(_ group: String, _ name: String) -> Int {
        statistics[group]?[name]?.integer ?? 0
    }

    // MARK: Serving

    private var unreadiness: Symptom? {
        statistics["unreadiness"]?.string.map {
            Symptom(
                .unready, is: "not ready: \($0)",
                remedy: "remove the cause that /ready on its admin port names; its log has more")
        }
    }

    private var clock: Symptom? {
        statistics["clock_defect"]?.string.map {
            Symptom(
                .clock, has: "a wrong clock: \($0)",
                remedy: "check time synchronization on that machine")
        }
    }

    private var stuckLogs: Symptom? {
        let stuck = statistics["logs"]?["stuck"]?.elements.compactMap(\.integer) ?? []
        guard !stuck.isEmpty else { return nil }
        let shown = stuck.prefix(Self.stuckShownMax).map(String.init).joined(separator: ", ")
        return Symptom(
            .logs,
            has: "stuck partition logs (\(shown)\(stuck.count > Self.stuckShownMax ? ", …" : "")), "
                + "so linearizable keys there may fail",
            remedy: "check that their replicas are up, have disk space and report no corruption")
    }

    private var fallbacks: Symptom? {
        let reasons = Self.texts(statistics["recent"]?["atomicity_fallbacks"])
        guard !reasons.isEmpty else { return nil }
        return Symptom(
            .atomicity,
            has: "recently run requests without atomicity (\(reasons.joined(separator: ", ")))",
            remedy: "check the data that they wrote; to have such requests refused, run: "
                + "martletctl keyspace set PREFIX atomicity=strict")
    }

    private var errors: Symptom? {
        let codes = Self.texts(statistics["recent"]?["errors"])
        guard !codes.isEmpty else { return nil }
        return Symptom(
            .errors, has: "just failed requests with \(codes.joined(separator: ", "))",
            remedy: "the text of the errors names the cause, as may the other problems")
    }

    private var overload: Symptom? {
        guard statistics["shedding_load"] == true else { return nil }
        return Symptom(
            .overload, is: "overloaded, so new commands are rejected",
            remedy: "reduce the load, or add nodes")
    }

    // MARK: The disk

    private var fullDisk: Symptom? {
        let state = statistics["disk"]?["state"]?.string ?? "ample"
        guard state != "ample" else { return nil }
        return Symptom(
            .disk,
            has: state == "low"
                ? "a nearly full disk, so new values are rejected"
                : "a full disk, so all writes are rejected",
            remedy: "free some space, enlarge the disk or lower 'disk-floor'; writes then resume")
    }

    private var fillingDisk: Symptom? {
        guard fullDisk == nil, let free = statistics["disk"]?["free_bytes"]?.integer,
            free < number("disk", "size_bytes") / 10 || free / 2 < number("disk", "floor_bytes")
        else { return nil }
        return Symptom(
            .diskFilling, has: "little disk space left",
            remedy: "free some space, enlarge the disk or add nodes before writes are rejected")
    }

    private var corruption: Symptom? {
        guard statistics["disk"]?["corrupt"] == true else { return nil }
        return Symptom(
            .corruption, has: "corrupt data, so other replicas serve the affected keys",
            remedy: "check the disk, and replace it if this recurs; the log names the files")
    }

    // MARK: Maintenance

    private var oldHints: Symptom? {
        guard number("hints", "oldest_seconds") > Self.hourSeconds else { return nil }
        return Symptom(
            .hintsOld, has: "hints that have waited for over an hour",
            remedy: "'martletctl hints' there shows which members miss these writes, and why")
    }

    private var droppedHints: Symptom? {
        guard number("hints", "dirty_partitions") > 0 else { return nil }
        return Symptom(
            .hintsDropped, has: "dropped hints, so some replicas lack writes",
            remedy: "keep all members up until anti-entropy has repaired them, and consider "
                + "raising 'hint-bytes-max' or 'hint-age-max'")
    }

    /// One slow comparison is normal.
    private var repair: Symptom? {
        let age = number("repair", "age_seconds")
        guard age > Self.hourSeconds, age / 3 > number("repair", "period_seconds") else {
            return nil
        }
        return Symptom(
            .repair, is: "overdue with anti-entropy, so replicas may differ",
            remedy: "'martletctl repair' there shows what it waits for")
    }

    private var tombstones: Symptom? {
        guard number("tombstones", "age_seconds") > Self.daySeconds else { return nil }
        return Symptom(
            .tombstones, has: "tombstones that are over a day old",
            remedy: "'martletctl repair' there shows what keeps them from being purged")
    }

    private var backup: Symptom? {
        let period = number("backups", "period_seconds")
        let uptime = (statistics["uptime_ms"]?.integer ?? 0) / 1000
        let age = statistics["backups"]?["age_seconds"]?.integer ?? uptime
        guard storesData, period > 0, age / 2 > period else { return nil }
        return Symptom(
            .backup, has: "no backup from the last two backup periods",
            remedy: "the nodes log why a scheduled backup has failed")
    }

    private var certificates: [Symptom] {
        (statistics["certificate_seconds_left"]?.members ?? []).compactMap { certificate in
            guard let left = certificate.value.integer, left < 30 * Self.daySeconds else {
                return nil
            }
            let days = Figures.plural(left / Self.daySeconds + 1, "day")
            return Symptom(
                left < 7 * Self.daySeconds ? .certificateExpiry : .certificate,
                has: "a TLS \(certificate.name == "ca" ? "CA " : "")certificate that "
                    + (left > 0 ? "expires within \(days)" : "has expired"),
                remedy: "replace the file; the node reloads it without a restart")
        }
    }
}
