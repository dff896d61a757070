internal import MartletPlatform

// Nobody sees a secret once it is set, so text that was taken too literally has to be reported.

extension Secret {
    private static let quotationMarks = "\"'`“”„‘’‚«»"

    /// Why `text` is probably not the secret that was meant, as a predicate; nil if nothing
    /// suggests that. It does not quote the text.
    static func ambiguity(of text: String) -> String? {
        let scalars = text.unicodeScalars
        guard let first = scalars.first, let last = scalars.last else { return nil }
        if let hidden = Secrets.hiddenCharacter(in: text) { return hidden }
        if isInQuotes(text) { return "includes the quotation marks around it" }
        if first == "=" || first == ":" { return "includes the separator before it" }
        if last == ";" || last == "," { return "includes the punctuation after it" }
        if text.hasPrefix("# ") || text.contains(" #") { return "includes a comment" }
        if isVariable(text) { return "looks like a variable, which is not expanded" }
        if isAssignment(text) { return "includes the name of the setting" }
        guard scalars.contains("/") || scalars.contains("."), FileSystem.exists(text) else {
            return nil
        }
        return "is the name of a file, not its contents"
    }

    static func isInQuotes(_ text: String) -> Bool {
        text.count >= 2 && (text.prefix(1) + text.suffix(1)).allSatisfy(quotationMarks.contains)
    }

    private static func isVariable(_ text: String) -> Bool {
        ["${", "$(", "{{"].contains(where: text.hasPrefix)
            || text.first == "$" && text.dropFirst().allSatisfy { $0.isUppercase || $0 == "_" }
    }

    private static func isAssignment(_ text: String) -> Bool {
        let name = String(text.prefix { !"=: ".contains($0) })
        guard name != text else { return false }
        let setting =
            Setting.named(name) ?? Setting.all.first { Environment.variable(for: $0.name) == name }
        return setting?.isSecret == true
    }
}
