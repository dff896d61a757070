internal import MartletEssentials

/// One row of the table of settings: everything that is known about a setting but its present
/// value.
///
/// The flag and file parsers, `--help`, CONFIG GET, SET and REWRITE and the generated
/// `config/martlet.conf` all read this table, so none of them can differ from the others.
public struct Setting: Sendable {
    /// The chapters of the manual, in its order.
    public enum Section: String, CaseIterable, Sendable {
        case addresses = "Addresses"
        case security = "Security"
        case tls = "TLS"
        case cluster = "Cluster"
        case replication = "Replication"
        case regions = "Regions"
        case storage = "Storage and memory"
        case backups = "Backups"
        case clients = "Clients"
        case overload = "Overload"
        case observation = "Logs and slow commands"
    }

    /// What the nodes of a cluster have to do with one another's values.
    public enum Agreement: Sendable {
        /// Each node has its own.
        case own
        /// All nodes should have the same.
        case same
        /// For founding a cluster only: a node that joins takes over the cluster's.
        case founded
    }

    public let section: Section
    public let name: String
    /// Other names under which Redis' tools know it.
    public let aliases: [String]
    /// What stands for the value in `--help`.
    public let placeholder: String
    /// What a value must be, to go on after "must be".
    public let rule: String
    public let defaultText: String
    /// Whether CONFIG SET may change it in a running server.
    public let isChangeable: Bool
    public let agreement: Agreement
    public let isSecret: Bool
    public let isRepeatable: Bool
    /// What it is, in a few words: for `--help`.
    public let summary: String
    /// What it does and what breaks when it is too low or too high: for `martlet.conf`.
    public let manual: String

    /// Takes over the values, or returns the one that breaks the rule.
    private let assign: @Sendable ([String], inout Configuration) -> String?
    /// Takes over a value that breaks the rule but may start a node, and returns a warning.
    private let tolerate: @Sendable (String, inout Configuration) -> String?
    private let render: @Sendable (Configuration) -> [String]
    /// What CONFIG GET shows in place of `auto`, where clients expect a number.
    private var effective: (@Sendable (Configuration) -> Int)?

    /// A setting with one value.
    init<Value: Sendable>(
        _ section: Section, _ name: String, aliases: [String] = [],
        _ field: any WritableKeyPath<Configuration, Value> & Sendable,
        _ type: some SettingType<Value>, default defaultText: String,
        isChangeable: Bool = false, agreement: Agreement = .own,
        _ summary: String, _ manual: String
    ) {
        self.section = section
        self.name = name
        self.aliases = aliases
        self.placeholder = type.placeholder
        self.rule = type.rule
        self.defaultText = defaultText
        self.isChangeable = isChangeable
        self.agreement = agreement
        self.isSecret = Value.self == Secret.self
        self.isRepeatable = false
        self.summary = summary
        self.manual = manual
        self.assign = { texts, configuration in
            let text = texts.joined(separator: " ")
            guard texts.count == 1 || type.hasUnits, let value = type.parse(text) else {
                return text
            }
            configuration[keyPath: field] = value
            return nil
        }
        self.tolerate = { text, configuration in
            guard let (value, warning) = type.tolerate(text) else { return nil }
            configuration[keyPath: field] = value
            return "'\(name)' \(warning)"
        }
        self.render = { [type.format($0[keyPath: field])] }
    }

    /// A list: it may be given any number of times, and commas or spaces separate its values.
    init<Value: Sendable>(
        _ section: Section, _ name: String,
        repeatable field: any WritableKeyPath<Configuration, [Value]> & Sendable,
        _ type: some SettingType<Value>, default defaultText: String = "",
        agreement: Agreement = .own,
        _ summary: String, _ manual: String
    ) {
        self.section = section
        self.name = name
        self.aliases = []
        self.placeholder = type.placeholder
        self.rule = type.rule
        self.defaultText = defaultText
        self.isChangeable = false
        self.agreement = agreement
        self.isSecret = false
        self.isRepeatable = true
        self.summary = summary
        self.manual = manual
        self.assign = { texts, configuration in
            var values: [Value] = []
            for word in texts.flatMap({ $0.split { $0 == "," || $0.isWhitespace } }) {
                guard let value = type.parse(String(word)) else { return String(word) }
                values.append(value)
            }
            configuration[keyPath: field] = values
            return nil
        }
        self.tolerate = { _, _ in nil }
        self.render = { $0[keyPath: field].map(type.format) }
    }

    func showing(_ effective: @escaping @Sendable (Configuration) -> Int) -> Setting {
        var setting = self
        setting.effective = effective
        return setting
    }

    /// Puts `texts` into `configuration`: one text, or any number for a repeatable setting.
    func set(
        _ texts: [String], in configuration: inout Configuration
    ) throws(ConfigurationError) {
        guard let refused = assign(texts, &configuration) else { return }
        var scratch = configuration
        let onlyLacksQuotes =
            !isRepeatable && texts.count > 1 && assign([refused], &scratch) == nil
        throw .invalidValue(
            name: name, rule: onlyLacksQuotes ? "in quotes if it has a space" : rule,
            text: isSecret ? nil : refused)
    }

    /// Like `set`, but also takes values with which an earlier release started, and then returns a
    /// warning.
    func setAtStart(
        _ texts: [String], in configuration: inout Configuration
    ) throws(ConfigurationError) -> String? {
        do throws(ConfigurationError) {
            try set(texts, in: &configuration)
            return nil
        } catch {
            guard texts.count == 1, let warning = tolerate(texts[0], &configuration) else {
                throw error
            }
            return warning
        }
    }

    func reset(in configuration: inout Configuration) {
        let refused = assign([defaultText], &configuration)
        invariant(refused == nil, "the default of '\(name)' breaks its own rule")
    }

    /// The texts that would set the value again, secrets included: for CONFIG REWRITE only.
    func texts(in configuration: Configuration) -> [String] { render(configuration) }

    /// The value as CONFIG GET shows it: secrets only say whether they are set.
    public func shown(in configuration: Configuration) -> String {
        if let effective { return "\(effective(configuration))" }
        let text = render(configuration).joined(separator: " ")
        return isSecret ? Secret(text).description : text
    }
}

extension Setting {
    /// The table, in the order of the manual.
    public static let all: [Setting] =
        addresses + security + tls + cluster + replication + regions + storage + backups + clients
        + overload + observation

    /// The setting called `name`, in any case, or known to Redis' tools under that name.
    public static func named(_ name: String) -> Setting? {
        let name = name.lowercased()
        return all.first { $0.name == name || $0.aliases.contains(name) }
    }
}
