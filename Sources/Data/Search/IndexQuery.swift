internal import MartletQuery

/// A parsed query and its index. It is a class because copying a request takes many retains.
final class IndexQuery: Sendable {
    let index: LocalIndex
    let request: SearchRequest

    /// - Parameter arguments: the query and its options, from a node.
    init(_ arguments: ArraySlice<[UInt8]>, on index: LocalIndex) throws(QueryError) {
        (self.index, request) = (
            index, try SearchRequest(arguments, index.schema, isInternal: true)
        )
    }

    init(_ request: SearchRequest, on index: LocalIndex) {
        (self.index, self.request) = (index, request)
    }
}
