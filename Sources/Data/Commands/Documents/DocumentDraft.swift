internal import MartletDocuments
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRDB
internal import MartletRESP

/// A document with the changes of the current command.
///
/// It holds only the top-level members that the command's paths can reach, and writes only those
/// that it has touched. So concurrent writes of the others survive.
struct DocumentDraft {
    typealias Match = PathEvaluator.Match

    /// About a second, besides what the size of the document allows.
    private static let workMax = 256 << 20

    private(set) var text: JSONText
    private let original: JSONText
    private let input: EvaluationInput
    private let view: DocumentView?
    /// Whether `text` is an object that may lack some members.
    private let isPartial: Bool
    private var evaluator: PathEvaluator
    /// Members that are written even if their value stays. Looked up and never iterated.
    private var touched: Set<ArraySlice<UInt8>> = []
    private var (isChanged, replacesRoot) = (false, false)
    /// The bytes that were read and copied for earlier versions of `text`.
    private var work = 0

    /// Nil if the key does not exist.
    ///
    /// - Parameter members: nil for all.
    init?(_ input: EvaluationInput, members: [[UInt8]]?) throws(CommandFailure) {
        guard let view = try input.document() else { return nil }
        var members = members
        if injected(.replacesDocuments) { members = nil }
        self.init(JSONText(compact: view.text(of: members)), view, input, isPartial: members != nil)
        if injected(.replacesDocuments) { replacesRoot = true }
    }

    /// For a command that begins by replacing the root, and so reads nothing.
    init(replacing input: EvaluationInput) throws(CommandFailure) {
        self.init(JSONText(compact: []), try input.document(), input, isPartial: false)
    }

    private init(_ text: JSONText, _ view: DocumentView?, _ input: EvaluationInput, isPartial: Bool)
    {
        (self.text, original, self.view, self.input) = (text, text, view, input)
        self.isPartial = isPartial && text.kind(of: text.root) == .object
        evaluator = PathEvaluator(text)
    }

    mutating func matches(of path: JSONPath) throws(CommandFailure) -> [Match] {
        do {
            return try evaluator.matches(of: path)
        } catch {
            throw CommandFailure("ERR \(error)")
        }
    }

    // MARK: Bounds

    /// Call before a value of this depth is put inside so many arrays and objects.
    static func checkDepth(_ depth: Int) throws(CommandFailure) {
        guard depth > JSONText.depthMax else { return }
        throw CommandFailure("ERR a document has at most \(JSONText.depthMax) levels of nesting")
    }

    /// Call before so many bytes of splices are built.
    func checkSize(_ size: Int) throws(CommandFailure) {
        guard size > input.valueSizeMax else { return }
        throw CommandFailure(
            "ERR document exceeds maximum allowed size (value-max is \(input.valueSizeMax) bytes, "
                + "and each top-level member counts \(Value.elementOverhead) more)")
    }

    /// Call before so many bytes are read or copied.
    mutating func spend(_ size: Int) throws(CommandFailure) {
        work += size
        guard work > Self.workMax + 32 * text.bytes.count else { return }
        throw CommandFailure(
            "ERR the changes are too expensive together: each further path with a wildcard, slice "
                + "or filter, and each match within another, reads the document again")
    }

    // MARK: Writing

    mutating func apply(_ all: [Splice]) throws(CommandFailure) {
        let splices = all.count < 2 ? all : all.outermost
        guard !splices.isEmpty else { return }
        if splices.growth > 0 { try checkSize(text.bytes.count + splices.growth) }
        try spend(evaluator.spent + text.bytes.count)
        if splices[0].range == text.root {
            replacesRoot = !isPartial
        } else if !isPartial, text.kind(of: text.root) == .object {
            noteTouched(by: splices[...])
        }
        (text, isChanged) = (text.applying(splices), true)
        evaluator = PathEvaluator(text)
    }

    private mutating func noteTouched(by splices: ArraySlice<Splice>) {
        var rest = splices
        for member in text.children(of: text.root) {
            rest = rest.drop { $0.range.lowerBound < member.value.lowerBound }
            if rest.first.map({ member.value.contains($0.range.lowerBound) }) == true {
                touched.insert(text.bytes[member.name])
            }
        }
    }

    func outcome(_ reply: Reply) throws(CommandFailure) -> Outcome {
        guard isChanged else { return Outcome(reply) }
        let isObject = text.kind(of: text.root) == .object
        let (size, sizeBefore) = (Self.size(of: text), Self.size(of: original))
        // A document that merges have taken past the limit can still shrink.
        if size > sizeBefore {
            try checkSize(isPartial ? input.size + size - sizeBefore : size)
        }
        guard isObject, !replacesRoot else {
            return Outcome(
                reply, .replace(.document(DocumentValue(text)), deadline: .keep)
            )
        }
        let edits = memberEdits
        return edits.isEmpty ? Outcome(reply) : Outcome(reply, .edit(.document(edits)))
    }

    private static func size(of text: JSONText) -> Int {
        let members = text.kind(of: text.root) == .object ? text.count(of: text.root) : 0
        return text.bytes.count + members * Value.elementOverhead
    }

    private var memberEdits: [HashEdit] {
        var former = Dictionary(
            original.children(of: original.root).lazy.map { (original.bytes[$0.name], $0.value) },
            uniquingKeysWith: { $1 })
        var edits: [HashEdit] = []
        for member in text.children(of: text.root) {
            let name = text.bytes[member.name]
            let old = former.removeValue(forKey: name).map { original.bytes[$0] }
            if isPartial || touched.contains(name) || old != text.bytes[member.value] {
                edits.append(.set(Array(name), value: text[member.value], deadline: .remove))
            }
        }
        for member in original.children(of: original.root)
        where former[original.bytes[member.name]] != nil {
            edits.append(.remove(original[member.name]))
        }
        guard view?.root == nil else { return edits }
        let root = DocumentValue.emptyObject
        return edits + [.set(DocumentValue.rootName, value: root, deadline: .remove)]
    }
}
