/// Sets many values in one text, each at the cost of its path.
///
/// It lists the children of a container once, when a path first enters it. Each editor has another
/// for every child that a path has reached.
public final class ValueEditor {
    private let text: JSONText
    private let value: Range<Int>
    /// Whether `text` is a value that was set, rather than the enclosing editor's text.
    private var isNew = false
    private lazy var children = Array(text.children(of: value))
    /// The place of each member. Looked up and never iterated.
    private lazy var places: [ArraySlice<UInt8>: Int] = Dictionary(
        zip(children.map { text.bytes[$0.name] }, 0...), uniquingKeysWith: min)
    private var addedNames: [ArraySlice<UInt8>] = []
    /// They follow `children`. Not in `places`, since changing a lazy property copies it.
    private var addedPlaces: [ArraySlice<UInt8>: Int] = [:]
    /// By place.
    private var edited: [Int: ValueEditor] = [:]

    public convenience init(_ text: JSONText) { self.init(text, text.root) }

    private init(_ text: JSONText, _ value: Range<Int>) { (self.text, self.value) = (text, value) }

    /// Replaces or adds the value at a path of names and indices. Returns false, and changes
    /// nothing, for any other path, for the root, and if the document has no such place.
    public func set(_ path: JSONPath, to new: JSONText) -> Bool {
        guard let last = path.steps.last?.single, path.steps.count + new.depth <= JSONText.depthMax
        else { return false }
        var parent = self
        for step in path.steps.dropLast() {
            guard let place = step.single.flatMap(parent.place) else { return false }
            parent = parent.child(at: place)
        }
        guard let place = parent.place(of: last) ?? parent.addMember(last) else { return false }
        let editor = ValueEditor(new)
        editor.isNew = true
        parent.edited[place] = editor
        return true
    }

    /// All changes, in order.
    public var splices: [Splice] {
        var (splices, added) = ([Splice](), [UInt8]())
        for (place, editor) in edited.sorted(by: { $0.key < $1.key }) {
            if place >= children.count {
                added += (added.isEmpty ? "\"" : ",\"").utf8
                added += addedNames[place - children.count]
                added += "\":".utf8
                added += editor.result
            } else if editor.isNew {
                splices.append(Splice(children[place].value, with: editor.result))
            } else {
                splices += editor.splices
            }
        }
        return added.isEmpty ? splices : splices + [text.appending(added, to: value)]
    }

    private var result: [UInt8] { edited.isEmpty ? text.bytes : text.applying(splices).bytes }

    private func place(of selector: JSONPath.Selector) -> Int? {
        if case .name(let name) = selector, text.kind(of: value) == .object {
            return places[name] ?? addedPlaces[name]
        }
        guard case .index(let index) = selector, text.kind(of: value) == .array else { return nil }
        let place = index < 0 ? max(0, index + children.count) : index
        return children.indices.contains(place) ? place : nil
    }

    private func addMember(_ selector: JSONPath.Selector) -> Int? {
        guard case .name(let name) = selector, text.kind(of: value) == .object else { return nil }
        let place = children.count + addedNames.count
        addedNames.append(name)
        addedPlaces[name] = place
        return place
    }

    private func child(at place: Int) -> ValueEditor {
        let editor = edited[place] ?? ValueEditor(text, children[place].value)
        edited[place] = editor
        return editor
    }
}
