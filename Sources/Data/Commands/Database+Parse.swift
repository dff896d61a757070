internal import MartletEssentials
public import MartletPlacement

extension Database {
    /// Parses an argument, with Redis' errors.
    public init(argument: [UInt8]) throws(CommandFailure) {
        guard let number = Int64(decimal: argument) else { throw .notAnInteger }
        guard Int32(exactly: number) != nil else {
            throw CommandFailure(
                "ERR value is out of range, value must between \(Int32.min) and \(Int32.max)")
        }
        guard let database = Database(number) else {
            throw CommandFailure("ERR DB index is out of range")
        }
        self = database
    }
}
