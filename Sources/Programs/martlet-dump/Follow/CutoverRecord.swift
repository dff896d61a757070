internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// How far a cut-over has got, and how to undo it. It is saved before each step that it describes.
struct CutoverRecord {
    enum Stage: String {
        /// The source may be refusing writes, and the checkpoints may be sealed.
        case fencing
        /// The cluster may be accepting writes.
        case opening
        case finished
    }

    /// A setting of a source's server, with the value that it had.
    struct Setting {
        let server: SocketAddress
        let name: String
        let value: String
    }

    static let fileName = "cutover.json"

    var stage = Stage.fencing
    var settings: [Setting] = []
    /// Whether the source may have accepted writes again after the cluster had opened.
    var isUndone = false
    /// Of each primary when the cut-over began; none if the source is fenced.
    var marks: [WriteMark] = []

    static func load(from spool: Spool) throws -> CutoverRecord? {
        try spool.load(fileName) { json in
            let all = json["settings"]?.elements ?? []
            let settings = all.compactMap { setting -> Setting? in
                guard let server = setting["server"]?.string.flatMap({ SocketAddress($0) }),
                    let name = setting["name"]?.string, let value = setting["value"]?.string
                else { return nil }
                return Setting(server: server, name: name, value: value)
            }
            guard let stage = json["stage"]?.string.flatMap(Stage.init), settings.count == all.count
            else { return nil }
            return CutoverRecord(
                stage: stage, settings: settings, isUndone: json["undone"]?.bool == true,
                marks: json["marks"]?.elements.compactMap { $0.string.flatMap(WriteMark.init) }
                    ?? [])
        }
    }

    var settingsJSON: JSON {
        .array(
            settings.map {
                [
                    "server": .string("\($0.server)"), "name": .string($0.name),
                    "value": .string($0.value),
                ]
            })
    }

    func save(in spool: Spool) throws {
        try spool.save(
            [
                "stage": .string(stage.rawValue), "settings": settingsJSON,
                "undone": .bool(isUndone), "marks": .array(marks.map { .string($0.text) }),
            ], as: Self.fileName)
    }
}
