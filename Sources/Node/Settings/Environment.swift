internal import MartletPlatform

/// Settings from environment variables: `MARTLET_DATA_DIR` for `data-dir`.
///
/// Other programs set variables with this prefix too, so an unknown one is never an error.
struct Environment {
    private static let prefix = "MARTLET_"
    /// Set for Martlet's build, tests and tools, or commonly in container images.
    private static let otherNames = [
        "COMMIT", "DIFFERENTIAL_ROUNDS", "HOME", "LARGE_PAGES", "NAME", "REWRITE", "ROCKSDB",
        "USER", "VERSION",
    ]
    /// The TLS options of the client tools.
    private static let toolNames = ["CACERT", "CERT", "INSECURE", "KEY", "SNI"]
    private static let otherPrefixes = ["ENV_", "FUZZ_", "TEST_"]

    private(set) var assignments: [Assignment] = []
    private(set) var warnings: [String] = []
    /// Variables that are present but empty.
    private(set) var blanks: [Assignment] = []

    /// An empty variable counts as not set.
    init(_ variables: [String: String]) throws(ConfigurationError) {
        for (variable, value) in variables.sorted(by: { $0.key < $1.key }) {
            let value = Secrets.trimmed(value)
            guard variable.hasPrefix(Self.prefix) else { continue }
            let suffix = variable.dropFirst(Self.prefix.count)
            let name = suffix.lowercased().replacing("_", with: "-")
            guard Setting.named(name) != nil else {
                if !value.isEmpty, !Self.isForOthers(suffix, value) {
                    warnings.append(Self.warning(variable, name))
                }
                continue
            }
            if let assignment = try Assignment(name, [value], from: .environment, at: variable) {
                if value.isEmpty {
                    blanks.append(assignment)
                } else {
                    assignments.append(assignment)
                }
            }
        }
    }

    static func variable(for name: String) -> String {
        prefix + name.uppercased().replacing("-", with: "_")
    }

    /// Kubernetes and Docker links describe a service named `martlet` or `martlet-…` with
    /// `…_SERVICE_HOST`, `…_SERVICE_PORT…`, `…_PORT=tcp://…` and `…_PORT_7379_TCP…`.
    private static func isForOthers(_ suffix: Substring, _ value: String) -> Bool {
        let words = suffix.split(separator: "_")
        let isLink =
            words.contains("PORT")
            && (value.contains("://") || words.contains { ["TCP", "UDP", "SCTP"].contains($0) })
        return isLink || suffix.contains("SERVICE_HOST") || suffix.contains("SERVICE_PORT")
            || otherNames.contains(String(suffix)) || toolNames.contains(String(suffix))
            || otherPrefixes.contains { suffix.hasPrefix($0) }
    }

    private static func warning(_ variable: String, _ name: String) -> String {
        let meant = RedisDirective.named(name)?.setting ?? Setting.suggestion(for: name)
        let advice =
            meant.map { " (did you mean \(Self.variable(for: $0))?)" }
            ?? RedisDirective.advice(for: name).map { ": \($0)" }
        return "\(variable) is not a setting and is ignored" + (advice ?? "")
    }
}
