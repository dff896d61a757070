// swift-tools-version: 6.2
import PackageDescription

/// Strict settings for every target. docs/internals/architecture.md says what each one prevents.
let portable: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .strictMemorySafety(),
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]

/// Whether two hold one property at a time, which the compiler cannot always say, is looked at
/// while a program runs. That costs a request a tenth of its instructions, so programs for users do
/// without, and `tools/test` and debug builds look.
let strict: [SwiftSetting] =
    [.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))] + portable

/// Lets the optimiser look into other targets further than by itself: 1 to 2 % less for a request.
let optimised: [SwiftSetting] =
    [.unsafeFlags(["-cross-module-optimization"], .when(configuration: .release))]

/// The folders of `Sources`, and the targets in each.
let groups: [String: [String]] = [
    "Base": ["Essentials", "HashSlots", "Hashing", "Injection", "Logging", "MartletBuild"],
    "Model": ["Causality", "Objects", "Records"],
    "Protocol": ["PeerProtocol", "RDB", "RESP", "ScriptInterface"],
    "Cluster": ["Consensus", "ControlPlane", "Membership", "Placement"],
    "Data": [
        "AccessControl", "AntiEntropy", "Backups", "Commands", "Engine", "Jobs", "Replication",
        "Following", "Sessions",
    ],
    "Node": [
        "Admin", "BackupStore", "Platform", "Scripting", "Server", "Settings", "Storage", "TLS",
    ],
    "Client": ["MartletClient", "MartletClientFoundation"],
    "Simulation": ["Histories", "Simulator"],
    "Programs": ["martlet", "martlet-bench", "martlet-dump", "martlet-sim", "martletctl"],
    "C": [
        "CCrypto", "CCurl", "CLinux", "CLua", "CMicroHTTPD", "CRocksDB", "CRocksDBEvents", "CUV",
        "CXXHash",
        "CCompression", "CZlib",
    ],
]

func sources(_ folder: String) -> String {
    guard let group = groups.first(where: { $0.value.contains(folder) })?.key else {
        fatalError("add \(folder) to `groups`")
    }
    return "Sources/\(group)/\(folder)"
}

/// `Tests` mirrors `Sources`. Tests of no single target are in `Tests/System`.
func testSources(_ folder: String) -> String {
    let group = groups.first { $0.value.contains { $0 + "Tests" == folder } }?.key
    return "Tests/\(group ?? "System")/\(folder)"
}

/// The name of the target in a folder. Target names are global in a package graph, so each of ours
/// begins with "Martlet": `Sources/Base/Logging` is the module `MartletLogging`.
func module(_ folder: String) -> String {
    folder.lowercased().hasPrefix("martlet") ? folder : "Martlet" + folder
}

func modules(_ folders: [String]) -> [Target.Dependency] {
    folders.map { .target(name: module($0)) }
}

func system(_ folder: String, pkgConfig: String? = nil, package: String) -> Target {
    .systemLibrary(
        name: module(folder), path: sources(folder), pkgConfig: pkgConfig,
        providers: [.apt([package])])
}

/// What other packages can use: the package manager lets nobody depend on flags that it calls
/// unsafe. The server loses nothing by that: what it uses of these has no classes, and only there
/// is anything looked at while a program runs.
func shared(_ folder: String, _ dependencies: [String] = []) -> Target {
    .target(
        name: module(folder), dependencies: modules(dependencies), path: sources(folder),
        swiftSettings: portable)
}

func library(_ folder: String, _ dependencies: [String] = []) -> Target {
    .target(
        name: module(folder), dependencies: modules(dependencies), path: sources(folder),
        swiftSettings: strict + optimised)
}

func program(_ folder: String, _ dependencies: [String]) -> Target {
    .executableTarget(
        name: folder, dependencies: modules(dependencies), path: sources(folder),
        swiftSettings: strict + optimised)
}

/// Injected bugs exist in debug builds, and in release builds made with `MARTLET_INJECTED_BUGS` in
/// the environment. Other builds have neither the hooks nor the names of the bugs.
let injection: [SwiftSetting] =
    Context.environment["MARTLET_INJECTED_BUGS"] != nil
    ? [.define("MARTLET_INJECTED_BUGS")]
    : [
        .define("MARTLET_INJECTED_BUGS", .when(configuration: .debug)),
        .unsafeFlags(
            ["-Xfrontend", "-disable-reflection-metadata"], .when(configuration: .release)),
    ]

extension Target {
    func with(_ settings: [SwiftSetting]) -> Target {
        swiftSettings = (swiftSettings ?? []) + settings
        return self
    }

    /// - Parameter inputs: folders of the target that only the plugin reads.
    func using(plugin: String, inputs: [String] = []) -> Target {
        plugins = [.plugin(name: plugin)]
        exclude += inputs
        return self
    }

    /// Keeps dynamic exclusivity checks off when `tools/test` turns them on for all targets.
    func skippingExclusivityChecks() -> Target {
        let flags = ["-Xfrontend", "-enforce-exclusivity=unchecked"]
        swiftSettings?.append(.unsafeFlags(flags, .when(configuration: .release)))
        return self
    }
}

/// Optimising what checks takes longer than it saves, also where what is checked is optimised.
let plain: [SwiftSetting] = [.unsafeFlags(["-Onone"], .when(configuration: .release))]

/// For targets whose speed no test depends on. `tools/test` builds them in a quarter of the time.
let plainInTests = Context.environment["MARTLET_INJECTED_BUGS"] != nil ? plain : []

/// - Parameter data: folders of text that tests read where they lie.
func tests(_ folder: String, _ dependencies: [String], data: [String] = []) -> Target {
    .testTarget(
        name: folder, dependencies: modules(dependencies), path: testSources(folder), exclude: data,
        swiftSettings: strict + plain)
}

/// What test targets share. It stands beside them, and the product uses nothing of it.
func support(_ folder: String, _ dependencies: [String] = []) -> Target {
    .target(
        name: module(folder), dependencies: modules(dependencies), path: "Tests/Support/\(folder)",
        swiftSettings: strict)
}

/// As a shared library RocksDB calls the loader for a thread's counters at every comparison of
/// keys: a fifteenth of a write. `MARTLET_ROCKSDB=shared` is for sanitizers, which tell a library
/// by its file, and for systems that have no other.
let rocksDB =
    Context.environment["MARTLET_ROCKSDB"] == "shared"
    ? ["rocksdb", "lz4", "zstd", "xxhash"]
    : [":librocksdb.a", "snappy", "z", "bz2", "lz4", "zstd", "xxhash"]

/// Lua is linked statically, so that `Sources/C/CLua` can replace cjson's buffer and wrap string
/// interning and `sprintf`. `-z now` keeps a script from being suspended in the dynamic loader.
let luaLibraries = [":liblua5.1-cjson.a", ":liblua5.1-bitop.a", ":liblua5.1.a", "crypto", "m"]
let luaLinkerFlags =
    ["-z", "now", "--wrap=luaS_newlstr"]
    + ["sprintf", "snprintf", "__sprintf_chk", "__snprintf_chk"].map { "--wrap=" + $0 }
let lua: [LinkerSetting] =
    luaLibraries.map { .linkedLibrary($0) }
    + [.unsafeFlags(luaLinkerFlags.flatMap { ["-Xlinker", $0] })]

let package = Package(
    name: "martlet",
    products: [
        .library(name: "MartletClient", targets: ["MartletClient"]),
        .library(name: "MartletClientFoundation", targets: ["MartletClientFoundation"]),
        .executable(name: "martlet", targets: ["martlet"]),
        .executable(name: "martletctl", targets: ["martletctl"]),
        .executable(name: "martlet-bench", targets: ["martlet-bench"]),
        .executable(name: "martlet-dump", targets: ["martlet-dump"]),
        .executable(name: "martlet-sim", targets: ["martlet-sim"]),
    ],
    targets: [
        // C libraries, all from Debian's packages.
        system("CRocksDB", package: "librocksdb-dev"),
        // What the C API of RocksDB leaves out.
        .target(
            name: module("CRocksDBEvents"), path: sources("CRocksDBEvents"),
            linkerSettings: rocksDB.map { .linkedLibrary($0) }
                + [.unsafeFlags(["-Xlinker", "--wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm"])]),
        // The sandbox around Lua, which cannot be Swift: Lua raises errors with longjmp.
        .target(name: module("CLua"), path: sources("CLua"), linkerSettings: lua),
        .target(name: module("CCurl"), path: sources("CCurl")),
        system("CLinux", package: "libc6-dev"),
        system("CUV", pkgConfig: "libuv", package: "libuv1-dev"),
        system("CXXHash", pkgConfig: "libxxhash", package: "libxxhash-dev"),
        system("CMicroHTTPD", pkgConfig: "libmicrohttpd", package: "libmicrohttpd-dev"),
        system("CCrypto", pkgConfig: "libcrypto", package: "libssl-dev"),
        system("CZlib", package: "zlib1g-dev"),
        system("CCompression", package: "libzstd-dev"),

        // Layer 0.
        library("Injection").with(injection),
        library("Hashing", ["CXXHash"]),
        shared("Essentials"),
        shared("HashSlots"),
        library("Histories"),
        // The plugin records the commit.
        library("MartletBuild", ["Essentials"]).using(plugin: "MartletCommitPlugin"),
        .plugin(
            name: "MartletCommitPlugin", capability: .buildTool(),
            path: "tools/lib/build/MartletCommitPlugin", exclude: ["record-commit.sh"]),
        .plugin(
            name: "MartletEmbedPlugin", capability: .buildTool(),
            path: "tools/lib/build/MartletEmbedPlugin", exclude: ["embed.sh"]),
        // Layer 1: pure.
        library("Backups", ["Essentials"]),
        library("Causality", ["Essentials"]),
        library("Placement", ["Essentials", "HashSlots", "Hashing"]),
        shared("RESP", ["Essentials"]),
        library("PeerProtocol", ["Essentials", "Hashing"]),
        library("Objects", ["Causality", "Essentials", "Hashing"]),
        library("Records", ["Essentials", "Hashing", "Placement"]),
        library("RDB", ["Essentials", "Objects"]),
        library("ScriptInterface", ["RESP"]),
        // Layer 2: pure.
        library("AntiEntropy", ["Essentials", "Placement", "Records"]),
        library("Consensus", ["Essentials", "Injection"]),
        library(
            "Commands",
            [
                "Causality", "Essentials", "Hashing", "Objects", "Placement", "RDB", "RESP",
                "Records",
            ]),
        library("Membership", ["Essentials", "Hashing", "Injection", "Placement"]),
        library("Replication"),
        library("AccessControl", ["Commands", "Essentials", "Membership", "RESP"]),
        library(
            "Following",
            ["Commands", "Essentials", "HashSlots", "Hashing", "Objects", "RDB", "RESP"]),
        // Layer 3: pure.
        library(
            "ControlPlane",
            [
                "Consensus", "Essentials", "Hashing", "Injection", "Membership", "PeerProtocol",
                "Placement",
            ]),
        library(
            "Engine",
            [
                "AntiEntropy", "Causality", "Commands", "Consensus", "Essentials", "Hashing",
                "Injection", "Membership", "Objects", "PeerProtocol", "Placement", "RESP",
                "Records",
                "Replication",
            ]),
        library(
            "Jobs",
            [
                "Causality", "Commands", "Engine", "Essentials", "Membership", "Objects",
                "Placement", "RESP", "Records",
            ]),
        library(
            "Sessions",
            [
                "AccessControl", "Commands", "Engine", "Essentials", "HashSlots", "Hashing",
                "Injection", "Jobs", "Membership", "PeerProtocol", "Placement", "RDB", "RESP",
                "Records", "ScriptInterface",
            ]),
        // Edges.
        shared("TLS"),
        library("Platform", ["CCrypto", "CLinux", "CUV", "Essentials", "TLS"]),
        library("Storage", ["CLinux", "CRocksDB", "CRocksDBEvents", "Essentials", "Records"]),
        library("Scripting", ["CLua", "Essentials", "RESP", "ScriptInterface"]),
        library("BackupStore", ["Backups", "CCurl", "Essentials", "Platform", "Storage"]),
        library("Logging", ["Essentials", "Platform"]),
        library(
            "Settings",
            [
                "Backups", "Commands", "Essentials", "Logging", "Membership",
                "MartletBuild", "Placement",
                "Platform",
            ]),
        library(
            "Admin",
            [
                "AccessControl", "RESP",
                "Backups", "CMicroHTTPD", "Commands", "Essentials", "Logging", "MartletBuild",
                "Membership",
                "Placement", "Platform", "Settings",
            ]
        ).using(plugin: "MartletEmbedPlugin", inputs: ["Dashboard"]).with(plainInTests),
        // Layer 4.
        library(
            "Server",
            [
                "AccessControl", "Admin", "AntiEntropy", "BackupStore", "Backups", "Causality",
                "CCompression", "Commands",
                "Consensus", "ControlPlane", "Engine", "Essentials", "HashSlots", "Hashing", "Jobs",
                "Logging", "MartletBuild", "Membership", "Objects", "PeerProtocol", "Placement",
                "Platform", "RESP", "Records", "ScriptInterface", "Scripting", "Sessions",
                "Settings", "Storage", "TLS",
            ]),
        library(
            "Simulator",
            [
                "AntiEntropy", "Causality", "Commands", "Consensus", "ControlPlane", "Engine",
                "Essentials", "Hashing", "Histories", "Injection", "Jobs", "Membership", "Objects",
                "PeerProtocol", "Placement", "RESP", "Records", "ScriptInterface", "Sessions",
            ]
        ).skippingExclusivityChecks(),
        shared("MartletClient", ["Essentials", "HashSlots", "RESP", "TLS"]),
        shared("MartletClientFoundation", ["MartletClient"]),
        // Layer 5.
        program("martlet", ["Platform", "Server"]),
        program(
            "martletctl",
            ["Backups", "Essentials", "MartletBuild", "Placement", "Platform", "TLS"]
        ).with(plainInTests),
        program(
            "martlet-bench",
            [
                "Essentials", "HashSlots", "MartletBuild", "MartletClient", "Platform", "RESP",
                "TLS",
            ]),
        program(
            "martlet-dump",
            [
                "AccessControl", "CZlib", "Commands", "Essentials", "Hashing", "MartletBuild",
                "MartletClient", "Following", "HashSlots", "TLS",
                "Objects", "Platform", "RDB", "RESP",
            ]),
        program(
            "martlet-sim",
            [
                "Essentials", "Injection", "MartletBuild", "Membership", "Placement", "Platform",
                "Simulator",
            ]
        ).with(plainInTests),

        support("TestStorage", ["Essentials", "Records", "Storage"]),
        support("TestSupport", ["Logging"]),
        tests("HistoriesTests", ["Essentials", "Histories"]),
        tests("EssentialsTests", ["Essentials", "Hashing"]),
        tests("BackupsTests", ["Backups", "Essentials"]),
        tests("CausalityTests", ["Causality", "Essentials"]),
        tests("PlacementTests", ["Essentials", "HashSlots", "Placement"]),
        support("RDBSamples", ["Essentials", "Objects", "RDB"]),
        tests("RDBTests", ["Objects", "RDB", "RDBSamples"]),
        tests("FollowingTests", ["Commands", "Essentials", "Following", "Objects", "RDB"]),
        tests("RESPTests", ["Essentials", "RESP"]),
        tests("PeerProtocolTests", ["Essentials", "PeerProtocol"]),
        tests("ObjectsTests", ["Causality", "Essentials", "Hashing", "Objects"]),
        tests(
            "CommandsTests",
            [
                "Causality", "Commands", "Essentials", "Objects", "Placement", "RDB", "RESP",
                "TestSupport",
            ]),
        tests(
            "MembershipTests", ["Essentials", "Membership", "Placement"], data: ["Interactions"]),
        tests(
            "AccessControlTests",
            ["AccessControl", "Commands", "Essentials", "Membership", "RESP"]),
        tests("AntiEntropyTests", ["AntiEntropy", "Essentials", "Placement", "Records"]),
        tests("ConsensusTests", ["Consensus", "Essentials"]),
        tests(
            "ReplicationTests",
            [
                "Causality", "Essentials", "Objects", "Replication",
            ]),
        tests(
            "EngineTests",
            [
                "AntiEntropy", "Causality", "Commands", "Consensus", "ControlPlane", "Engine",
                "Essentials", "Injection", "Membership", "Objects", "PeerProtocol", "Placement",
                "RESP", "Records", "Replication", "Sessions", "Simulator",
            ], data: ["Scenarios"]),
        tests(
            "JobsTests",
            ["Commands", "Essentials", "Jobs", "Placement", "RESP", "Records", "Simulator"]),
        tests(
            "SessionsTests",
            [
                "Commands", "Engine", "Essentials", "Jobs", "Membership", "PeerProtocol",
                "Placement", "RESP", "Records", "Scripting", "Sessions",
            ]),
        tests("SimulatorTests", ["ControlPlane", "Engine", "Membership", "Simulator"]),
        tests("martlet-simTests", ["Platform", "Simulator", "martlet-sim"]),
        tests("PlatformTests", ["Essentials", "Platform", "TLS"]),
        tests(
            "StorageTests",
            ["CRocksDB", "Causality", "Engine", "Essentials", "Records", "Storage", "TestStorage"]),
        tests("ScriptingTests", ["RESP", "ScriptInterface", "Scripting"]),
        tests("LoggingTests", ["Essentials", "Logging", "TestSupport"]),
        tests("SettingsTests", ["Logging", "Placement", "Platform", "Settings"]),
        tests(
            "AdminTests",
            [
                "AccessControl", "Admin", "Essentials", "Logging", "Membership", "Placement",
                "Platform", "RESP", "Settings", "TestSupport",
            ]),
        tests(
            "ServerTests",
            [
                "Admin", "Causality", "Commands", "Consensus", "ControlPlane", "Engine",
                "Essentials", "Membership", "Objects", "PeerProtocol", "Placement", "RDB", "RESP",
                "Records", "Server", "Sessions", "Settings", "Storage", "TestStorage",
                "TestSupport",
            ]),
        tests(
            "MartletClientTests",
            [
                "Commands", "Essentials", "HashSlots", "MartletClient", "MartletClientFoundation",
                "RESP",
            ]),
        tests("martlet-benchTests", ["RESP", "Essentials", "Platform", "martlet-bench"]),
        tests("martletctlTests", ["Backups", "Essentials", "Platform", "martletctl"]),
        tests(
            "ClusterTests",
            [
                "Essentials", "Hashing", "Histories", "MartletClient", "PeerProtocol", "Platform",
                "RESP", "Simulator", "TestSupport",
            ],
            data: ["Clients", "Programs"]),
        tests(
            "FuzzTests",
            [
                "Causality", "Commands", "Consensus", "ControlPlane", "Engine", "Essentials",
                "Hashing", "Membership", "Objects", "PeerProtocol", "Placement", "RDB",
                "Following", "RDBSamples", "RESP", "Records",
            ]),
        tests("RepositoryTests", []),
    ]
)

// SwiftPM links all tests into one program. For `tools/test --target`, keep only the targets that
// `MARTLET_ONLY_TARGETS` names, separated by spaces, and their dependencies.
if let names = Context.environment["MARTLET_ONLY_TARGETS"] {
    var pending = names.split(separator: " ").map(String.init)
    var kept = Set<String>()
    while let name = pending.popLast() {
        guard kept.insert(name).inserted else { continue }
        guard let target = package.targets.first(where: { $0.name == name }) else {
            fatalError("MARTLET_ONLY_TARGETS: there is no target \(name)")
        }
        for case .targetItem(let dependency, _) in target.dependencies {
            pending.append(dependency)
        }
        for case .plugin(let plugin, _) in target.plugins ?? [] { pending.append(plugin) }
    }
    package.products.removeAll { !kept.contains($0.name) }
    package.targets.removeAll { !kept.contains($0.name) }
    // The entry point needs it, and only some targets link it.
    for target in package.targets where target.isTest {
        target.linkerSettings = [.linkedLibrary("m")]
    }
}
