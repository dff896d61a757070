extension ConfigurationFile {
    private static let rewriteHeading = "# Added by CONFIG REWRITE."

    /// The file with the values of `configuration`. Comments, order and lines that already give the
    /// right value stay. A changed value replaces the old one in its line; if the file does not
    /// mention it, or an included file has the last word, it follows at the end. Included files are
    /// never changed.
    ///
    /// - Parameter skipped: names of settings whose lines stay as they are.
    func rewritten(with configuration: Configuration, skipping skipped: [String] = [])
        throws(ConfigurationError) -> String
    {
        let assignments = try expanded(ignoringUnknown: true).assignments
        var out = lines.map { [$0.text] }
        var added: [String] = []
        for setting in Setting.all where !skipped.contains(setting.name) {
            let texts = setting.texts(in: configuration)
            if assignments.value(of: setting)?.isIdentical(to: texts) == true { continue }
            func format(_ name: String, comment: String) -> [String] {
                let values = texts.isEmpty ? [""] : texts
                return values.map { ConfigurationLine.format(name, [$0], comment: comment) }
            }
            let own = lines.indices.filter { index in
                let name = lines[index].words.first ?? ""
                return Setting.named(RedisDirective.named(name)?.setting ?? name)?.name
                    == setting.name
            }
            for index in own { out[index] = [] }
            let sources = assignments.filter { $0.setting.name == setting.name }.map(\.source)
            let isIncluded = sources.contains { $0 != .file(0) }
            guard sources.last == .file(0), let index = isIncluded ? own.last : own.first else {
                added += format(setting.name, comment: "")
                continue
            }
            let name = lines[index].words[0]
            out[index] = format(
                Setting.named(name) == nil ? setting.name : name, comment: lines[index].comment)
        }
        if !added.isEmpty, !lines.contains(where: { $0.text == Self.rewriteHeading }) {
            out.append(["", Self.rewriteHeading])
        }
        return (out.joined() + added).map { $0 + "\n" }.joined()
    }
}
