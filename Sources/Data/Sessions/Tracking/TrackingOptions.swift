internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// The arguments of `CLIENT TRACKING`.
struct TrackingOptions: Sendable {
    /// Each is compared with all others of its connection.
    private static let prefixesMax = 1024

    private(set) var isOn = false
    private(set) var redirect: Int64?
    private(set) var isBroadcast = false
    private(set) var isOptIn = false
    private(set) var isOptOut = false
    private(set) var skipsOwnWrites = false
    private(set) var prefixes: [[UInt8]] = []

    init(arguments: [[UInt8]]) throws(CommandFailure) {
        var rest = arguments.dropFirst(3)
        while let word = rest.popFirst() {
            switch Keyword(word) {
            case "redirect" where !rest.isEmpty:
                guard redirect == nil else {
                    throw CommandFailure("ERR A client can only redirect to a single other client")
                }
                guard let id = Int64(decimal: rest.removeFirst()) else {
                    throw CommandFailure("ERR value is not an integer or out of range")
                }
                redirect = id
            case "prefix" where !rest.isEmpty: prefixes.append(rest.removeFirst())
            case "bcast": isBroadcast = true
            case "optin": isOptIn = true
            case "optout": isOptOut = true
            case "noloop": skipsOwnWrites = true
            default: throw CommandFailure("ERR syntax error")
            }
        }
        isOn = Keyword(arguments[2]) == "on"
        guard isOn || Keyword(arguments[2]) == "off" else {
            throw CommandFailure("ERR syntax error")
        }
    }

    /// The options that result if a connection with `current` turns tracking on with these.
    func following(_ current: TrackingOptions?) throws(CommandFailure) -> TrackingOptions {
        let advice =
            "before disabling tracking for this client, and then re-enabling it with a different "
            + "mode."
        let refusal: String? =
            if !isBroadcast, !prefixes.isEmpty {
                "PREFIX option requires BCAST mode to be enabled"
            } else if let current, current.isBroadcast != isBroadcast {
                "You can't switch BCAST mode on/off \(advice)"
            } else if isBroadcast, isOptIn || isOptOut {
                "OPTIN and OPTOUT are not compatible with BCAST"
            } else if isOptIn, isOptOut {
                "You can't specify both OPTIN mode and OPTOUT mode"
            } else if let current, isOptIn && current.isOptOut || isOptOut && current.isOptIn {
                "You can't switch OPTIN/OPTOUT mode \(advice)"
            } else {
                refusalOfPrefixes(beside: current?.prefixes ?? [])
            }
        if let refusal { throw CommandFailure("ERR \(refusal)") }
        var result = self
        if isBroadcast, prefixes.isEmpty { result.prefixes = [[]] }
        result.prefixes = Set(result.prefixes + (current?.prefixes ?? []))
            .sorted { $0.lexicographicallyPrecedes($1) }
        return result
    }

    private func refusalOfPrefixes(beside existing: [[UInt8]]) -> String? {
        guard existing.count + prefixes.count <= Self.prefixesMax else {
            return "a connection tracks at most \(Self.prefixesMax) prefixes"
        }
        for (index, prefix) in prefixes.enumerated() {
            let groups = [
                ("an existing", existing[...]), ("another provided", prefixes[(index + 1)...]),
            ]
            for (kind, others) in groups {
                let other = others.first { $0.starts(with: prefix) || prefix.starts(with: $0) }
                guard let other else { continue }
                return "Prefix '\(String(decoding: prefix, as: UTF8.self))' overlaps with \(kind) "
                    + "prefix '\(String(decoding: other, as: UTF8.self))'. Prefixes for a single "
                    + "client must not overlap."
            }
        }
        return nil
    }
}
