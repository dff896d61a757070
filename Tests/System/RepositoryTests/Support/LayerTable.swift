/// The layers of the package: the one place that says which target may import which.
struct LayerTable {
    /// Lowest first. A target may import the targets listed before it.
    let pure = [
        "Essentials", "HashSlots", "Hashing", "Histories", "Injection", "Kernels", "MartletBuild",
        "Backups", "Causality", "Documents", "Placement", "RESP", "PeerProtocol", "Objects",
        "Records", "RDB",
        "ScriptInterface",
        "AntiEntropy", "Commands", "Consensus", "Membership", "Replication", "AccessControl",
        "Following", "Query",
        "ControlPlane", "EngineInterface", "Jobs", "Sessions", "Engine", "Search",
    ]
    /// The wrappers of C libraries. Only the shell imports them.
    let edges = ["Platform", "Storage", "TLS"]
    /// Above the pure targets, lowest first.
    private let shell = [
        "BackupStore", "Scripting", "Logging", "Settings", "Admin",
        "Server", "Simulator", "MartletClient", "MartletClientFoundation",
        "martlet", "martletctl", "martlet-bench", "martlet-dump", "martlet-sim",
    ]

    private var order: [String] { pure + shell }

    var targets: [String] { order + edges }

    /// The targets of this repository that `target` may import.
    func allowed(for target: String) -> [String] {
        if edges.contains(target) { return ["Essentials", "Records", "TLS"] }
        guard let place = order.firstIndex(of: target) else { return [] }
        let lower = Array(order[..<place])
        return pure.contains(target) ? lower : lower + edges
    }
}

/// The targets and their dependencies as Package.swift declares them.
struct Manifest {
    private(set) var dependencies: [(target: String, on: [String])] = []
    private(set) var tests: [String] = []
    /// What tests share.
    private(set) var support: [String] = []

    init() {
        let text = Repository.text("Package.swift")
        let declaration =
            /(shared|library|program|tests|support)\(\s*"([^"]+)"(?:,\s*\[([^\]]*)\])?/
        for match in text.matches(of: declaration) {
            let names = (match.3 ?? "").matches(of: /"([^"]+)"/).map { String($0.1) }
            switch match.1 {
            case "tests": tests.append(String(match.2))
            case "support": support.append(String(match.2))
            default: dependencies.append((String(match.2), names))
            }
        }
    }

    func dependencies(of target: String) -> [String]? {
        dependencies.first { $0.target == target }?.on
    }
}
