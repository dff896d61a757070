internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletQuery
internal import MartletRESP

/// What the follower has done about one index of the source. The spool keeps it.
struct IndexCopy: Sendable, Equatable {
    let name: [UInt8]
    /// See `SourceIndex.text`.
    let definition: String
    /// Why the cluster lacks it; nil if the follower has created it, or is about to.
    var refusal: String?
}

/// Keeps the cluster's search indexes as the source defines them.
///
/// The definitions are polled, since a snapshot has them in a module's private format, and a scan
/// not at all. An index that somebody else has created in the cluster is never changed.
struct IndexCopier {
    let state: SharedState
    let target: Target

    /// Can be interrupted and repeated.
    func copy(_ indexes: [SourceIndex]) async throws {
        guard !indexes.isEmpty || !state.current.indexes.isEmpty else { return }
        // It throws if the migration has ended.
        _ = try await target.checkpoint(of: 0)
        var existing = try await target.indexNames()
        for copy in state.current.indexes where !indexes.contains(where: copy.matches) {
            if copy.refusal == nil, existing.remove(copy.name) != nil {
                _ = try await target.client.command("FT.DROPINDEX", copy.name)
            }
            try state.update { $0.indexes.removeAll { $0 == copy } }
        }
        for index in indexes where !existing.contains(index.name) {
            guard state.current.indexes.first(where: { $0.matches(index) })?.refusal == nil else {
                continue
            }
            guard let refusal = try await create(index) else { continue }
            try record(index, refusal: refusal)
            Follower.say("Warning: the index \(index.name.quoted) cannot be copied: \(refusal).")
        }
    }

    /// Returns why the cluster cannot have it.
    private func create(_ index: SourceIndex) async throws -> String? {
        if let refusal = index.refusal { return refusal }
        try record(index, refusal: nil)
        do {
            _ = try await target.client.command(
                words: ["FT.CREATE", index.name] + (index.arguments ?? []))
            return nil
        } catch let error as ClientError where !error.mayPass {
            return error.message
        }
    }

    private func record(_ index: SourceIndex, refusal: String?) throws {
        let copy = IndexCopy(name: index.name, definition: index.text, refusal: refusal)
        try state.update { $0.indexes = $0.indexes.filter { $0.name != copy.name } + [copy] }
    }
}

extension IndexCopy {
    func matches(_ index: SourceIndex) -> Bool { name == index.name && definition == index.text }

    var json: JSON {
        [
            "name": .string(name.percentEncoded), "definition": .string(definition),
            "refusal": refusal.map(JSON.string) ?? .null,
        ]
    }

    init?(_ json: JSON) {
        guard let name = json["name"]?.string.flatMap({ [UInt8](percentEncoded: $0) }),
            let definition = json["definition"]?.string
        else { return nil }
        self.init(name: name, definition: definition, refusal: json["refusal"]?.string)
    }
}

extension SourceIndex {
    /// Why no cluster accepts the definition; nil if it is supported.
    var refusal: String? {
        guard let arguments else { return "FT.INFO does not show its whole definition" }
        do {
            _ = try IndexSchema(arguments)
            return nil
        } catch {
            return error.message
        }
    }
}

extension SourceConnection {
    /// Its search indexes, by name. Nil if it may have some, but does not show them.
    func indexes() throws -> [SourceIndex]? {
        try select(0)
        try send([["FT._LIST"]])
        let reply = try receiveAny()
        if case .error(let text) = reply {
            if let outage = problem(text, of: "FT._LIST") as? SourceOutage { throw outage }
            let count = try info("everything")["search_number_of_indexes"]
            return count.map { $0 == "0" } ?? text.contains("unknown command") ? [] : nil
        }
        let names = reply.elements.compactMap(\.word).sorted { $0.lexicographicallyPrecedes($1) }
        return try names.map {
            SourceIndex(name: $0, info: try callIfAllowed("FT.INFO", $0) ?? .null)
        }
    }
}
