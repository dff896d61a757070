/// The replacement of some bytes of a `JSONText`.
public struct Splice: Sendable {
    public let range: Range<Int>
    public let bytes: [UInt8]

    public init(_ range: Range<Int>, with bytes: [UInt8]) {
        (self.range, self.bytes) = (range, bytes)
    }
}

extension [Splice] {
    /// In order, and without those inside a range that another replaces.
    public var outermost: [Splice] {
        var kept: [Splice] = []
        for splice in sorted(by: { $0.precedes($1) })
        where splice.range.lowerBound >= kept.last?.range.upperBound ?? 0 {
            kept.append(splice)
        }
        return kept
    }

    /// The bytes that they add to a text; negative if they shorten it.
    public var growth: Int { reduce(0) { $0 + $1.bytes.count - $1.range.count } }
}

extension Splice {
    /// An insertion comes first, and then the longer range.
    fileprivate func precedes(_ other: Splice) -> Bool {
        (range.lowerBound, range.isEmpty ? .min : -range.count)
            < (other.range.lowerBound, other.range.isEmpty ? .min : -other.range.count)
    }
}

extension JSONText {
    private static let comma = [UInt8(ascii: ",")]

    /// - Parameters:
    ///   - splices: the result of `outermost`.
    ///   - value: encloses them, and is all that the result has. By default the root.
    public func applying(_ splices: [Splice], to value: Range<Int>? = nil) -> JSONText {
        let value = value ?? root
        if splices.count == 1, splices[0].range == value {
            return JSONText(compact: splices[0].bytes)
        }
        var (result, copied) = ([UInt8](), value.lowerBound)
        result.reserveCapacity(value.count + splices.growth)
        for splice in splices {
            result += bytes[copied..<splice.range.lowerBound]
            result += splice.bytes
            copied = splice.range.upperBound
        }
        result += bytes[copied..<value.upperBound]
        return JSONText(compact: result)
    }

    /// Adds children at the end of an array or an object.
    public func appending(_ children: [UInt8], to container: Range<Int>) -> Splice {
        let end = container.upperBound - 1
        return Splice(end..<end, with: container.inner.isEmpty ? children : Self.comma + children)
    }

    /// Removes runs of whole children from their containers, with the commas that they leave over.
    public func removing(_ children: [Range<Int>]) -> [Splice] {
        var runs: [Range<Int>] = []
        for child in children.map({ Splice($0, with: []) }).outermost.map(\.range) {
            let isNext = runs.last?.upperBound == child.lowerBound - 1
            runs.append(isNext ? runs.removeLast().lowerBound..<child.upperBound : child)
        }
        return runs.map { run in
            if bytes[run.lowerBound - 1] == Self.comma[0] {
                return Splice(run.lowerBound - 1..<run.upperBound, with: [])
            }
            let hasNext = bytes[run.upperBound] == Self.comma[0]
            return Splice(run.lowerBound..<run.upperBound + (hasNext ? 1 : 0), with: [])
        }
    }

    /// The value after a merge patch (RFC 7396).
    ///
    /// - Parameter value: empty for one that does not exist.
    public func merging(_ patch: JSONText, into value: Range<Int>) -> [UInt8] {
        var result: [UInt8] = []
        merge(patch.root, of: patch, into: value, &result)
        return result
    }

    private func merge(
        _ part: Range<Int>, of patch: JSONText, into value: Range<Int>, _ result: inout [UInt8]
    ) {
        guard patch.kind(of: part) == .object else { return result += patch.bytes[part] }
        var unused = Dictionary(
            patch.children(of: part).lazy.map { (patch.bytes[$0.name], $0) },
            uniquingKeysWith: { $1 })
        result.append(UInt8(ascii: "{"))
        let start = result.count
        func add(_ change: Child, to old: Range<Int>) {
            guard patch.kind(of: change.value) != .null else { return }
            if result.count > start { result += Self.comma }
            result += patch.bytes[change.whole.lowerBound..<change.value.lowerBound]
            merge(change.value, of: patch, into: old, &result)
        }
        for member in children(of: kind(of: value) == .object ? value : 0..<0) {
            if let change = unused.removeValue(forKey: bytes[member.name]) {
                add(change, to: member.value)
            } else {
                if result.count > start { result += Self.comma }
                result += bytes[member.whole]
            }
        }
        for change in patch.children(of: part) where unused[patch.bytes[change.name]] != nil {
            add(change, to: 0..<0)
        }
        result.append(UInt8(ascii: "}"))
    }
}
