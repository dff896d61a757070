/// Why an RDB or AOF file cannot be read any further.
public enum RDBError: Error, Equatable, CustomStringConvertible {
    case truncated
    /// The text says what is wrong.
    case corrupt(String)
    /// The text names something valid that can be neither read nor skipped.
    case unsupported(String)

    public var description: String {
        switch self {
        case .truncated: "the file is truncated"
        case .corrupt(let reason): "the file is corrupt: \(reason)"
        case .unsupported(let feature): "\(feature) is not supported"
        }
    }
}
