internal import MartletObjects
internal import MartletRESP

/// One `XADD`.
struct StreamAddition: Sendable {
    enum RequestedID: Sendable, Equatable {
        /// `*`
        case automatic
        /// `ms-*`
        case within(ms: UInt64)
        case exact(StreamID)

        init(_ text: [UInt8]) throws(CommandFailure) {
            if text == [UInt8(ascii: "*")] {
                self = .automatic
                return
            }
            let isOpen = text.suffix(2).elementsEqual("-*".utf8)
            let explicit = isOpen ? text.dropLast() + [UInt8(ascii: "0")] : text[...]
            guard let id = StreamID(argument: explicit) else { throw .invalidStreamID }
            self = isOpen ? .within(ms: id.ms) : .exact(id)
        }
    }

    private let trim: StreamTrim
    private let requested: RequestedID
    private let fields: [[UInt8]]

    static func parse(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let trim = try StreamTrim(arguments, isAdd: true)
        let fieldCount = arguments.argumentCount - trim.end - 1
        guard fieldCount > 0, fieldCount.isMultiple(of: 2) else {
            throw CommandFailure("ERR wrong number of arguments for 'xadd' command")
        }
        let addition = StreamAddition(
            trim: trim, requested: try RequestedID(arguments.argument(trim.end)),
            fields: arguments.arguments(from: trim.end + 1))
        guard addition.requested != .exact(.zero) else {
            throw CommandFailure("ERR The ID specified in XADD must be greater than 0-0")
        }
        let size = addition.fields.reduce(0) { $0 + $1.count }
        return KeyOperation(
            .readModifyWrite, payloadSize: size, traits: trim.traits, evaluate: addition.evaluate)
    }

    private func evaluate(_ input: EvaluationInput) throws(CommandFailure) -> Outcome {
        guard let stream = try input.stream() ?? (trim.createsStream ? .empty : nil) else {
            return Outcome(.null)
        }
        var metadata = stream.metadata
        let id = try id(after: metadata.lastID, nowMs: input.nowMs)
        metadata.lastID = id
        if metadata.entriesAdded < .max { metadata.entriesAdded += 1 }
        var (edits, removed) = try trim.edits(of: stream, adding: id, &metadata)
        edits.set(metadata)
        if removed <= stream.count { edits.add(StreamEntry(id: id, fields: fields)) }
        return Outcome(id.reply, edits.mutation)
    }

    private func id(after last: StreamID, nowMs: UInt64) throws(CommandFailure) -> StreamID {
        guard let next = last.successor else {
            throw CommandFailure(
                "ERR The stream has exhausted the last possible ID, unable to add more items")
        }
        let id: StreamID =
            switch requested {
            case .automatic: max(next, StreamID(ms: nowMs, sequence: 0))
            case .within(let ms): ms == next.ms ? next : StreamID(ms: ms, sequence: 0)
            case .exact(let id): id
            }
        guard id > last else {
            throw CommandFailure(
                "ERR The ID specified in XADD is equal or smaller than the target stream top item")
        }
        return id
    }
}
