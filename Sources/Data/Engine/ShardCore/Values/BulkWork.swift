public import MartletEngineInterface
internal import MartletObjects
internal import MartletPeerProtocol
public import MartletRecords

/// Work that runs on a worker, off the loop. `ShardEvent.bulkDone` has the result.
public enum BulkWork: Sendable {
    case pack(Packing)
    case append(Appending)
    case ingest(Ingesting)
    /// Removes the file of this stream.
    case discard(stream: UInt64)
    case assemble(Assembling)
    /// Something that reads pages, and so may wait for the disk.
    case readPages(@Sendable () -> BulkResult, otherwise: BulkResult)
    /// A step of a backfill or a sweep.
    case index(IndexWork)
}

/// What a worker reports of its `BulkWork`.
public enum BulkResult: Sendable {
    /// - Parameters:
    ///   - chunk: nil if the records cannot be read.
    ///   - next: the key to continue from; nil at the end of the range.
    case packed(token: UInt64, chunk: PackedRecords?, next: [UInt8]?)
    /// The tallies are nil after a failure.
    case appended(stream: UInt64, StreamTally?, isFinished: Bool)
    case ingested(stream: UInt64, StreamTally?)
    case assembled(token: UInt64, AssemblyOutcome)
    /// The pages that a command will need are in the cache.
    case prefetched(command: UInt64)
    indirect case copyStep(CopyStep)
    indirect case precomputed(Precomputed)
    /// Nil if the work has failed.
    indirect case indexed(IndexChunk?)
    /// Memory or disk space was freed.
    case released
}

/// One step of sending a collection to another replica.
public struct CopyStep: Sendable {
    let copy: UInt64
    var source: CopySource
    let link: LinkID
    let id: UInt64
    let hold: Hold
    /// Nil if it has failed.
    var response: [UInt8]?
}

extension BulkWork {
    /// The result if no worker can run it.
    public var failure: BulkResult {
        switch self {
        case .pack(let packing): .packed(token: packing.token, chunk: nil, next: nil)
        case .append(let appending): .appended(stream: appending.stream, nil, isFinished: false)
        case .ingest(let ingesting): .ingested(stream: ingesting.stream, nil)
        case .discard: .released
        case .assemble(let assembling): .assembled(token: assembling.token, .overloaded)
        case .readPages(_, let failure): failure
        case .index: .indexed(nil)
        }
    }
}
