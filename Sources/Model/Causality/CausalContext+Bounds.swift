extension CausalContext {
    /// Single events past gaps that a client's write may leave in a context: a sixteenth of what is
    /// decoded, for coordinators that do not see each other. Few ever have more than two or three.
    static let exceptionsMadeMax = actorsDecodedMax / 16
    /// Actors that a client may name: more than contexts are ever cut to.
    static let actorsNamedMax = actorsDecodedMax / 4

    /// Whether a client's write may bring along what it says that it has seen.
    public func hasRoom(for seen: CausalContext) -> Bool {
        guard seen.actorCount <= Self.actorsNamedMax else { return false }
        guard exceptions.count + seen.exceptions.count > Self.exceptionsMadeMax else { return true }
        // Nobody has read so many: they are not joined to find that out.
        guard seen.exceptions.count <= exceptions.count + Self.exceptionsMadeMax else {
            return false
        }
        var joined = self
        joined.merge(seen)
        // What is there already is nobody's fault who has only read it.
        return joined.exceptions.count <= max(Self.exceptionsMadeMax, exceptions.count)
    }

    /// Whether it can be read again once it is written.
    public var isDecodable: Bool { isDecodable(with: CausalContext()) }

    /// Whether that is certain of the union with `other`.
    public func isDecodable(with other: CausalContext) -> Bool {
        actorCount + other.actorCount <= Self.actorsDecodedMax
            && exceptions.count + other.exceptions.count <= Self.actorsDecodedMax
    }
}
