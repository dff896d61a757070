internal import MartletObjects
internal import MartletRDB

/// The result of parsing a single-key command: how to evaluate it, and what the engine needs to
/// know to schedule it.
///
/// Redis checks some arguments only once it has the value. A parser leaves those checks to
/// `evaluate`, so that errors come in Redis' order.
struct KeyOperation: Sendable {
    typealias Evaluator = @Sendable (EvaluationInput) throws(CommandFailure) -> Outcome

    /// Properties that most commands do not have.
    struct Traits: OptionSet, Sendable {
        let rawValue: UInt16

        /// Does not reset the key's idle time.
        static let noAccess = Traits(rawValue: 1 << 0)
        /// Either replaces the value or leaves the key unchanged, as `SET NX` does.
        static let mayKeepValue = Traits(rawValue: 1 << 1)
        /// Replies with the time that is left until the key expires.
        static let readsTimeToLive = Traits(rawValue: 1 << 2)
        /// The reply depends on the key's causal context.
        static let showsContext = Traits(rawValue: 1 << 3)
        /// The client supplies the context to supersede, so no replica has to be read.
        static let suppliesContext = Traits(rawValue: 1 << 4)
        /// May take a collection past `collection-max`, and a disk below its floor: it moves an
        /// element, undoes a removal, or consumes a stream.
        static let undoesRemoval = Traits(rawValue: 1 << 5)
        /// May visit every element of a collection, however small its reply is.
        static let searchesCollection = Traits(rawValue: 1 << 6)
        /// Takes its key's lock in every consistency mode.
        static let alwaysLocks = Traits(rawValue: 1 << 7)
        /// Unpacks a collection from a `DUMP` payload.
        static let unpacksCollection = Traits(rawValue: 1 << 9)
        /// Its outcome may be redundant.
        static let mayBeRedundant = Traits(rawValue: 1 << 10)
        /// Its key's spec says that it removes data from the value, as a pop does.
        static let removesData = Traits(rawValue: 1 << 11)
        /// It is a `ForwardedTransaction`.
        static let isTransaction = Traits(rawValue: 1 << 12)
    }

    let kind: Operation.Kind
    let payloadSize: Int
    var workload: WorkEstimate
    var traits: Traits
    let evaluate: Evaluator
    var engineOperation: EngineOperation?
    /// Nil unless a large reply can be streamed.
    var elements: Selector?
    /// Nil unless it may process many elements: see `processing`.
    var elementCount: (@Sendable (EvaluationInput) throws -> Int)?
    /// The quorums and the timeout among the command's own options.
    var consistency: ConsistencyOverride?

    /// - Parameters:
    ///   - payloadSize: bytes of the data to be stored.
    ///   - workload: by default a read processes the whole value, a blind write stores its payload,
    ///     and any other write stores both.
    init(
        _ kind: Operation.Kind, payloadSize: Int = 0, workload: WorkEstimate? = nil,
        traits: Traits = [], evaluate: @escaping Evaluator
    ) {
        let usual: WorkEstimate =
            switch kind {
            case .read: .readsValue
            case .blindWrite: .stores(payloadSize)
            case .readModifyWrite: .rewritesValue(adding: payloadSize)
            }
        self.kind = kind
        self.payloadSize = payloadSize
        self.workload = workload ?? usual
        self.traits = traits
        self.evaluate = evaluate
    }

    /// Lets a worker evaluate it if `count` is large. That estimates, without visiting them, how
    /// many elements it copies or changes.
    func processing(_ count: @escaping @Sendable (EvaluationInput) throws -> Int) -> KeyOperation {
        var operation = self
        operation.elementCount = count
        return operation
    }
}

extension KeyOperation.Traits {
    /// A long string is unpacked into pages.
    init(restoring payload: [UInt8]) {
        self =
            DumpPayload.stringSize(in: payload) ?? .max > SparseString.denseSizeMax
            ? .unpacksCollection : []
    }
}

/// An estimate of the bytes that an operation processes, as a function of the value's size. The
/// engine uses it to spread heavy commands over several passes of the loop.
struct WorkEstimate: Sendable {
    var fixed = 0
    var perValueByte = 0
    /// The value's size is clamped to this range first.
    var sizes = 0...Int.max
    /// The size that a string has afterwards at least, which counts only where it cannot be paged.
    var stringEnd = 0

    /// Negligible, whatever the value's size.
    static let constant = WorkEstimate()
    static let readsValue = WorkEstimate(perValueByte: 1)

    /// Replies with `count` elements, which need not differ. The engine counts the reply later,
    /// so this only has to be enough for a command that may be heavy to wait for the next pass.
    static func readsElements(_ count: Int) -> WorkEstimate {
        WorkEstimate(perValueByte: count, sizes: 0...(64 << 10) / max(1, count) + 1)
    }

    /// Evaluates a path that can read a document many times. This is an eighth of the most that
    /// `PathEvaluator` allows, since most such paths read it only a few times.
    static let searchesDocument = WorkEstimate(
        fixed: 64 << 10, perValueByte: 64, sizes: 0...(1 << 30))

    static func stores(_ size: Int) -> WorkEstimate {
        WorkEstimate(fixed: Operation.storingCost * size)
    }

    /// Stores a `DUMP` payload, of which one byte can expand to many.
    static func restores(_ size: Int) -> WorkEstimate { WorkEstimate(fixed: 128 * size) }

    static func rewritesValue(adding size: Int) -> WorkEstimate {
        WorkEstimate(fixed: Operation.storingCost * size, perValueByte: Operation.storingCost)
    }

    /// Edits `count` bytes of a string. A write beyond the longest string fails without growing it.
    static func writes(_ count: Int, at offset: Int64) -> WorkEstimate {
        var estimate = rewritesValue(adding: count)
        if offset < Int64(EvaluationInput.valueSizeMaxOfRedis) {
            estimate.stringEnd = Int(offset) + count
        }
        return estimate
    }

    func bytes(onValueOf size: Int) -> Int {
        fixed + perValueByte * min(max(size, sizes.lowerBound), sizes.upperBound)
    }
}
