extension Setting {
    /// The setting called `name`, or an error that names the nearest one.
    static func find(_ name: String) throws(ConfigurationError) -> Setting {
        if let setting = named(name) { return setting }
        if RedisSetting.named(name) != nil { throw .readOnly(name: name.lowercased()) }
        throw .unknown(name: name, suggestion: suggestion(for: name))
    }

    /// Whether `name` means something in a configuration file, so that it cannot be a secret.
    static func isKnownName(_ name: String) -> Bool {
        named(name) != nil || RedisSetting.named(name) != nil || name.lowercased() == "include"
    }

    /// The nearest name, if it is near enough to be a slip of the fingers.
    static func suggestion(for name: String) -> String? {
        let name = Array(name.lowercased().utf8.prefix(64))
        let distances = all.map { ($0.name, distance(name, Array($0.name.utf8))) }
        guard let best = distances.min(by: { $0.1 < $1.1 }) else { return nil }
        // A third of the letters may differ; of short names hardly any would not.
        return best.1 <= min(3, max(1, best.0.utf8.count / 3)) ? best.0 : nil
    }

    /// Levenshtein's distance: how many letters to insert, remove or replace.
    private static func distance(_ one: [UInt8], _ other: [UInt8]) -> Int {
        var previous = Array(0...other.count)
        for (row, byte) in one.enumerated() {
            var current = [row + 1]
            for (column, otherByte) in other.enumerated() {
                let replaced = previous[column] + (byte == otherByte ? 0 : 1)
                current.append(min(replaced, previous[column + 1] + 1, current[column] + 1))
            }
            previous = current
        }
        return previous[other.count]
    }
}
