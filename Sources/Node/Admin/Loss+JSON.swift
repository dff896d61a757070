internal import MartletEssentials
internal import MartletMembership

extension JSON {
    /// Adds `"losses": [{"kind", "message"}]` to the response to a change or to its dry run.
    ///
    /// Scripted against: `kind` is `data` or `redundancy`.
    func adding(_ losses: [Loss]?) -> JSON {
        guard let losses else { return self }
        let rows = losses.map { loss -> JSON in
            ["kind": .string(loss.kind.rawValue), "message": .string(loss.message)]
        }
        return .object(members + [Member("losses", .array(rows))])
    }
}
