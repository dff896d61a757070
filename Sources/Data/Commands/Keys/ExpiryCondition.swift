internal import MartletRESP

/// The options `NX`, `XX`, `GT` and `LT` of the commands that set the TTL of a key or a field.
struct ExpiryCondition: Sendable {
    private var ifNone = false
    private var ifSome = false
    private var ifLater = false
    private var ifEarlier = false

    init(_ arguments: ArgumentList, _ indices: Range<Int>) throws(CommandFailure) {
        for index in indices {
            switch arguments.keyword(index) {
            case .nx: ifNone = true
            case .xx: ifSome = true
            case .gt: ifLater = true
            case .lt: ifEarlier = true
            default:
                let option = String(decoding: arguments.argument(index), as: UTF8.self)
                throw CommandFailure("ERR Unsupported option \(option)")
            }
        }
        if ifNone, ifSome || ifLater || ifEarlier {
            throw CommandFailure(
                "ERR NX and XX, GT or LT options at the same time are not compatible")
        }
        if ifLater, ifEarlier {
            throw CommandFailure("ERR GT and LT options at the same time are not compatible")
        }
    }

    /// No TTL counts as later than any time.
    func allows(_ timeMs: Int64, replacing oldMs: UInt64?) -> Bool {
        guard let oldMs = oldMs.map({ Int64(clamping: $0) }) else { return !ifSome && !ifLater }
        return !ifNone && (!ifLater || timeMs > oldMs) && (!ifEarlier || timeMs < oldMs)
    }
}
