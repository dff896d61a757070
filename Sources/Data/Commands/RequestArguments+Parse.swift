internal import MartletRESP

extension RequestArguments {
    func requiredInteger(_ index: Int) throws(CommandFailure) -> Int64 {
        guard let value = integer(index) else { throw .notAnInteger }
        return value
    }

    /// The arguments from `first` on.
    func arguments(from first: Int) -> [[UInt8]] { (first..<argumentCount).map { argument($0) } }
}
