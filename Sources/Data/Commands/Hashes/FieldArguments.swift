internal import MartletObjects
internal import MartletRESP

extension CommandFailure {
    static let fieldCount = CommandFailure(
        "ERR numfields should be greater than 0 and match the provided number of fields")
}

extension ArgumentList {
    /// The bytes of the arguments from `first` on.
    func size(from first: Int) -> Int { values[first...].reduce(0) { $0 + $1.count } }

    /// The names and values from `first` on.
    func fields(from first: Int) -> [HashField] {
        stride(from: first, to: argumentCount - 1, by: 2).map {
            HashField(name: argument($0), value: argument($0 + 1))
        }
    }

    /// The index of `FIELDS`, which ends the options that begin at `first`.
    func fieldsKeyword(from first: Int) throws(CommandFailure) -> Int {
        let index = (first..<argumentCount - 1).first { keyword($0) == "fields" }
        guard let index else { throw .fieldCount }
        return index
    }

    /// Checks the number of fields at `index`, and returns the index of the first field.
    ///
    /// - Parameter width: the number of arguments per field.
    func firstField(
        countAt index: Int, width: Int = 1, mismatch: CommandFailure = .fieldCount
    ) throws(CommandFailure) -> Int {
        let (count, left) = (try requiredInteger(index), argumentCount - index - 1)
        guard count > 0, left.isMultiple(of: width), count == left / width else { throw mismatch }
        return index + 1
    }
}

/// The options of `HSETEX` or `HGETEX`. One may be repeated, but excludes its alternatives.
struct FieldOptions: Sendable {
    private static let expiries: [Keyword] = [.ex, .px, .exAt, .pxAt]

    /// `NX` or `XX`.
    private(set) var keyCondition: Keyword?
    /// `FNX` or `FXX`.
    private(set) var fieldCondition: Keyword?
    /// One of `expiries`, `KEEPTTL` or `PERSIST`.
    private(set) var timeOption: Keyword?
    private(set) var expiry: Expiry?
    /// The index of the first field.
    private(set) var firstField = 0

    /// - Parameter isSet: whether the command is `HSETEX`.
    init(_ arguments: ArgumentList, isSet: Bool) throws(CommandFailure) {
        let end = try arguments.fieldsKeyword(from: 2)
        var index = 2
        while index < end {
            let option = arguments.keyword(index)
            index += 1
            if isSet, option == .nx || option == .xx {
                try Self.choose(option, &keyCondition)
            } else if isSet, option == "fnx" || option == "fxx" {
                try Self.choose(option, &fieldCondition)
            } else if option == (isSet ? .keepTTL : .persist) {
                try Self.choose(option, &timeOption)
            } else {
                guard Self.expiries.contains(option), index < end else { throw .syntax }
                try Self.choose(option, &timeOption)
                let unit: Expiry.Unit = option == .ex || option == .exAt ? .seconds : .milliseconds
                let isAbsolute = option == .exAt || option == .pxAt
                expiry = Expiry(arguments.integer(index), unit, isAbsolute: isAbsolute)
                index += 1
            }
        }
        firstField = try arguments.firstField(countAt: end + 1, width: isSet ? 2 : 1)
    }

    private static func choose(_ option: Keyword, _ choice: inout Keyword?) throws(CommandFailure) {
        guard choice == nil || choice == option else { throw .syntax }
        choice = option
    }
}

extension Expiry {
    /// The time for a hash field, whose amount may be zero but not negative.
    func fieldTimeMs(nowMs: UInt64, command: String) throws(CommandFailure) -> UInt64 {
        guard amount ?? 0 >= 0 else { throw .invalidExpireTime(command) }
        return UInt64(try timeMs(nowMs: nowMs, command: command))
    }
}
