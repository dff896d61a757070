internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// The arguments of `HSCAN`, `SSCAN` or `ZSCAN`.
struct ElementScan: Sendable {
    /// Redis returns a collection of up to this many elements in one page, whatever `COUNT` says.
    private static let wholeCountMax = 128
    /// `COUNT` is a hint, and a page is built in one pass of the loop.
    private static let pageCountMax = 1 << 16

    /// The reply for a key that does not exist.
    static let emptyReply = Reply.array([.bulk("0"), .array([])])

    private let cursor: UInt64
    private var match: Glob?
    private var count = 10
    /// Whether `NOVALUES` was given.
    private(set) var omitsValues = false
    /// Redis reports an invalid option only if the key exists and has the right type.
    private var failure: CommandFailure?

    init(_ arguments: ArgumentList, allowsNoValues: Bool = false) throws(CommandFailure) {
        cursor = try ScanRequest.cursor(arguments.argument(2))
        do {
            try readOptions(arguments, allowsNoValues: allowsNoValues)
        } catch {
            failure = error
        }
    }

    private mutating func readOptions(
        _ arguments: ArgumentList, allowsNoValues: Bool
    ) throws(CommandFailure) {
        var index = 3
        while index < arguments.argumentCount {
            let option = arguments.keyword(index)
            index += 1
            if option == "novalues", allowsNoValues {
                omitsValues = true
                continue
            }
            guard index < arguments.argumentCount else { throw .syntax }
            switch option {
            case "count": count = try ScanRequest.count(arguments.argument(index))
            case "match": match = try ScanRequest.match(arguments.argument(index))
            default: throw .syntax
            }
            index += 1
        }
    }

    /// The reply for a collection of `size` elements, which is 0 for an absent key.
    ///
    /// - Parameters:
    ///   - page: the view's `scan(from:count:)`.
    ///   - name: the part of an element that `MATCH` applies to.
    ///   - items: what the reply holds for an element.
    func reply<Element>(
        size: Int, page: (UInt64, Int) -> ElementPage<Element>, name: (Element) -> [UInt8],
        items: (Element) -> [Reply]
    ) throws(CommandFailure) -> Reply {
        guard size > 0 else { return Self.emptyReply }
        if let failure { throw failure }
        let page = page(cursor, size <= Self.wholeCountMax ? size : min(count, Self.pageCountMax))
        let matches = page.elements.filter { match?.matches(name($0)) ?? true }
        return .array([.bulk(String(page.cursor)), .array(matches.flatMap(items))])
    }
}
