internal import MartletKernels

/// The argument of `APPLY` or `FILTER`.
indirect enum Expression: Sendable {
    enum Operator: String, CaseIterable, Sendable {
        case or = "||"
        case and = "&&"
        case equal = "=="
        case unequal = "!="
        case atMost = "<="
        case atLeast = ">="
        case less = "<"
        case greater = ">"
        case plus = "+"
        case minus = "-"
        case times = "*"
        case divided = "/"
        case remainder = "%"
        case power = "^"
    }

    case literal(Datum)
    case column(Int, name: [UInt8])
    case not(Expression)
    /// Applied from left to right, so that a long sum is no deep recursion.
    case chain(Expression, [(Operator, Expression)])
    case call(Function, [Expression])

    /// - Parameter work: the bytes that may still be processed.
    func evaluate(_ row: DataRow, _ work: inout Int) throws(QueryError) -> Datum {
        switch self {
        case .literal(let value):
            try Self.spend(value.size, of: &work)
            return value
        case .column(let column, let name):
            guard let value = row[column] else {
                throw QueryError(
                    "Could not find the value for a parameter name, consider using EXISTS if "
                        + "applicable for \(name.shown)")
            }
            try Self.spend(value.size, of: &work)
            return value
        case .not(let inner): return Datum(try !inner.evaluate(row, &work).isTrue)
        case .chain(let first, let rest):
            var left = try first.evaluate(row, &work)
            for (sign, right) in rest {
                if sign == .or && left.isTrue || sign == .and && !left.isTrue {
                    try Self.spend(Datum.overhead, of: &work)
                    left = Datum(left.isTrue)
                } else {
                    left = try sign.apply(left, right.evaluate(row, &work))
                }
            }
            return left
        case .call(.exists, let arguments):
            guard case .column(let column, _) = arguments[0] else {
                _ = try arguments[0].evaluate(row, &work)
                return Datum(true)
            }
            try Self.spend(Datum.overhead, of: &work)
            return Datum(row[column] != nil)
        case .call(.case, let arguments):
            let isTrue = try arguments[0].evaluate(row, &work).isTrue
            return try arguments[isTrue ? 1 : 2].evaluate(row, &work)
        case .call(let function, let arguments):
            var values: [Datum] = []
            for argument in arguments { values.append(try argument.evaluate(row, &work).plain) }
            let result = try function.apply(values, &work)
            try Self.spend(result.size, of: &work)
            return result
        }
    }

    static func spend(_ size: Int, of work: inout Int) throws(QueryError) {
        work -= size
        if work < 0 { throw QueryError("the expressions take too long for values of this size") }
    }
}

extension Expression.Operator {
    fileprivate func apply(_ left: Datum, _ right: Datum) throws(QueryError) -> Datum {
        let areOrdered = !left.isNaN && !right.isNaN
        func test(_ order: (Int, Int) -> Bool) throws(QueryError) -> Datum {
            guard let found = left.compare(right) else {
                let text = (left.number == nil ? left : right).text ?? []
                throw QueryError("Error converting string '\(text.shown)' to number")
            }
            return Datum(areOrdered && order(found, 0))
        }
        func calculate(_ operation: (Double, Double) -> Double) throws(QueryError) -> Datum {
            guard let left = left.number, let right = right.number else { throw .notNumeric }
            return .number(operation(left, right))
        }
        return switch self {
        case .or, .and: Datum(right.isTrue)
        case .equal: Datum(areOrdered && left.compare(right) == 0)
        case .unequal: Datum(!areOrdered || left.compare(right) != 0)
        case .atMost: try test(<=)
        case .atLeast: try test(>=)
        case .less: try test(<)
        case .greater: try test(>)
        case .plus: try calculate(+)
        case .minus: try calculate(-)
        case .times: try calculate(*)
        case .divided: try calculate(/)
        case .remainder: try calculate { $0.truncatingRemainder(dividingBy: $1) }
        case .power: try calculate(MartletKernels.power)
        }
    }
}

extension QueryError {
    static let notNumeric = QueryError("Could not convert value to a number")
}
