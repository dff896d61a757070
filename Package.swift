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

/// What a build is for. `tools/build` sets it, and docs/contributing.md compares them.
enum Profile: String { case package, run, soak, test, debug }

let profile: Profile = {
    let name = Context.environment["MARTLET_PROFILE"] ?? "package"
    guard let known = Profile(rawValue: name) else { fatalError("MARTLET_PROFILE: no \(name)") }
    return known
}()

/// Compiler flags for release builds, if `condition` holds.
func release(_ flags: String..., if condition: Bool = true) -> [SwiftSetting] {
    condition ? [.unsafeFlags(flags, .when(configuration: .release))] : []
}

/// Dynamic exclusivity checks cost a request a tenth of its instructions, so only tests and debug
/// builds have them.
let strict = release("-enforce-exclusivity=unchecked", if: profile != .test) + portable

/// Optimizing a target takes six times as long as compiling it. No request runs through these.
let cold = [
    "Admin", "BackupStore", "Backups", "Logging", "MartletBuild", "Settings", "martlet-sim",
    "martletctl",
]
/// Tests spend less time in these than it takes to optimize them.
let coldInTests = [
    "AccessControl", "Following", "MartletClient", "MartletClientFoundation", "martlet-bench",
    "martlet-dump",
]

/// Flags that shorten the build of a target, except for packages.
func quickBuild(_ folder: String, isCold: Bool = false) -> [SwiftSetting] {
    guard profile != .package else { return [] }
    let isCold = isCold || cold.contains(folder) || profile == .test && coldInTests.contains(folder)
    // One LLVM module per file is more work than one per target, but it can use the idle processors
    // at the end of a build.
    let isLast = folder == "Server" && profile == .run
    let scheduler = Context.packageDirectory + "/tools/lib/build/scheduled-frontend"
    return release("-Onone", "-no-emit-module-separately-wmo", if: isCold)
        + release("-driver-use-frontend-path", scheduler)
        + release("-Xfrontend", "-enable-single-module-llvm-emission", if: !isLast)
        // These verifiers check the compiler, not the program.
        + release("-Xfrontend", "-disable-llvm-verify", "-Xfrontend", "-sil-verify-none")
}

/// Aggressive cross-module optimization saves a request 1 to 2 %.
let optimised = release("-cross-module-optimization", if: profile == .package)

/// The folders of `Sources`, and the targets in each.
let groups: [String: [String]] = [
    "Base": [
        "Essentials", "HashSlots", "Hashing", "Injection", "Kernels", "Logging", "MartletBuild",
    ],
    "Model": ["Causality", "Documents", "Objects", "Records"],
    "Protocol": ["PeerProtocol", "RDB", "RESP", "ScriptInterface"],
    "Cluster": ["Consensus", "ControlPlane", "Membership", "Placement"],
    "Data": [
        "AccessControl", "AntiEntropy", "Backups", "Commands", "Engine", "EngineInterface",
        "Following", "Jobs", "Query", "Replication", "Search", "Sessions",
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
        "CCompression", "CStemmer", "CZlib",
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
        swiftSettings: portable + quickBuild(folder))
}

func library(_ folder: String, _ dependencies: [String] = []) -> Target {
    .target(
        name: module(folder), dependencies: modules(dependencies), path: sources(folder),
        swiftSettings: strict + optimised + quickBuild(folder))
}

/// A fifth of a request's time is in Swift's runtime, and calling that directly saves about 5 %.
let staticRuntime = LinkerSetting.unsafeFlags(["-static-stdlib"], .when(configuration: .release))

func program(_ folder: String, _ dependencies: [String]) -> Target {
    .executableTarget(
        name: folder, dependencies: modules(dependencies), path: sources(folder),
        swiftSettings: strict + optimised + quickBuild(folder),
        linkerSettings: folder == "martlet" && profile != .soak ? [staticRuntime] : [])
}

/// Injected bugs exist in debug builds, and in release builds for tests and soaks or with
/// `MARTLET_INJECTED_BUGS` in the environment. Other builds have neither the hooks nor the names of
/// the bugs.
let injection: [SwiftSetting] =
    [.test, .soak].contains(profile) || Context.environment["MARTLET_INJECTED_BUGS"] != nil
    ? [.define("MARTLET_INJECTED_BUGS")]
    : [.define("MARTLET_INJECTED_BUGS", .when(configuration: .debug))]
        + release("-Xfrontend", "-disable-reflection-metadata")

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
}

/// - Parameter data: folders of text that tests read where they lie.
func tests(_ folder: String, _ dependencies: [String], data: [String] = []) -> Target {
    .testTarget(
        name: folder, dependencies: modules(dependencies), path: testSources(folder), exclude: data,
        swiftSettings: strict + quickBuild(folder, isCold: true))
}

/// What test targets share. It stands beside them, and the product uses nothing of it.
func support(_ folder: String, _ dependencies: [String] = []) -> Target {
    .target(
        name: module(folder), dependencies: modules(dependencies), path: "Tests/Support/\(folder)",
        swiftSettings: strict + quickBuild(folder, isCold: true))
}

/// As a shared library RocksDB calls the loader for a thread's counters at every comparison of
/// keys: a fifteenth of a write. `MARTLET_ROCKSDB=shared` is for sanitizers, which tell a library
/// by its file, and for systems that have no other. The path of a static library chooses that one.
let rocksDB: [LinkerSetting] = {
    let choice = Context.environment["MARTLET_ROCKSDB"] ?? ""
    let shared: [LinkerSetting] = ["lz4", "zstd", "xxhash"].map { .linkedLibrary($0) }
    guard choice != "shared" else { return [.linkedLibrary("rocksdb")] + shared }
    let archive: LinkerSetting =
        choice.hasSuffix(".a")
        ? .unsafeFlags(["-Xlinker", choice]) : .linkedLibrary(":librocksdb.a")
    return [archive] + ["snappy", "z", "bz2"].map { .linkedLibrary($0) } + shared
}()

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
        // What the C API of RocksDB leaves out. `all.cc` includes the parts.
        .target(
            name: module("CRocksDBEvents"), path: sources("CRocksDBEvents"),
            exclude: [
                "backups", "block_size", "blocks", "checksum", "events", "files", "ingest",
                "memtable", "order", "snapshots", "table_file", "table_format", "tables",
                "versions", "yield",
            ].map { $0 + ".cc" },
            linkerSettings: rocksDB
                + [.unsafeFlags(["-Xlinker", "--wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm"])]),
        // The sandbox around Lua, which cannot be Swift: Lua raises errors with longjmp.
        .target(name: module("CLua"), path: sources("CLua"), linkerSettings: lua),
        .target(name: module("CCurl"), path: sources("CCurl")),
        system("CLinux", package: "libc6-dev"),
        system("CUV", pkgConfig: "libuv", package: "libuv1-dev"),
        system("CXXHash", pkgConfig: "libxxhash", package: "libxxhash-dev"),
        system("CMicroHTTPD", pkgConfig: "libmicrohttpd", package: "libmicrohttpd-dev"),
        system("CCrypto", pkgConfig: "libcrypto", package: "libssl-dev"),
        system("CStemmer", package: "libstemmer-dev"),
        system("CZlib", package: "zlib1g-dev"),
        system("CCompression", package: "libzstd-dev"),

        // Layer 0.
        library("Injection").with(injection),
        library("Hashing", ["CXXHash"]),
        library("Kernels", ["CStemmer"]),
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
        library("Documents", ["Essentials"]),
        library("Placement", ["Essentials", "HashSlots", "Hashing"]),
        shared("RESP", ["Essentials"]),
        library("PeerProtocol", ["Essentials", "Hashing"]),
        library("Objects", ["Causality", "Essentials", "Hashing"]),
        library("Records", ["Essentials", "Hashing", "Placement"]),
        library("RDB", ["Documents", "Essentials", "Objects"]),
        library("ScriptInterface", ["RESP"]),
        // Layer 2: pure.
        library("AntiEntropy", ["Essentials", "Placement", "Records"]),
        library("Consensus", ["Essentials", "Injection"]),
        library(
            "Commands",
            [
                "Causality", "Documents", "Essentials", "Hashing", "Injection", "Objects",
                "Placement", "RDB", "RESP", "Records",
            ]),
        library("Membership", ["Essentials", "Hashing", "Injection", "Placement"]),
        library("Replication"),
        library(
            "Query",
            [
                "Documents", "Essentials", "Hashing", "Injection", "Kernels", "Objects",
                "Placement", "RESP", "Records",
            ]),
        library("AccessControl", ["Commands", "Essentials", "Membership", "RESP"]),
        library(
            "Following",
            [
                "Commands", "Documents", "Essentials", "HashSlots", "Hashing", "Objects", "RDB",
                "RESP",
            ]),
        // Layer 3: pure.
        library(
            "ControlPlane",
            [
                "Consensus", "Essentials", "Hashing", "Injection", "Membership", "PeerProtocol",
                "Placement",
            ]),
        library(
            "EngineInterface",
            [
                "AntiEntropy", "Commands", "Essentials", "Injection", "Membership", "Objects",
                "PeerProtocol",
                "Placement", "RESP", "Records",
            ]),
        library(
            "Engine",
            [
                "AntiEntropy", "Causality", "Commands", "Consensus", "EngineInterface",
                "Essentials", "Hashing", "Injection", "Membership", "Objects", "PeerProtocol",
                "Placement", "RESP", "Records", "Replication",
            ]),
        library(
            "Jobs",
            [
                "Causality", "Commands", "EngineInterface", "Essentials", "Membership", "Objects",
                "Placement", "RESP", "Records",
            ]),
        library(
            "Search",
            [
                "Causality", "Commands", "EngineInterface", "Essentials", "Hashing", "Injection",
                "Membership", "Objects", "Placement", "Query", "RESP", "Records",
            ]),
        library(
            "Sessions",
            [
                "AccessControl", "Commands", "EngineInterface", "Essentials", "HashSlots",
                "Hashing", "Injection", "Jobs", "Membership", "PeerProtocol", "Placement", "RDB",
                "RESP", "Records", "ScriptInterface",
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
                "Backups", "Commands", "Essentials", "Logging", "MartletBuild", "Membership",
                "Placement", "Platform",
            ]
        ),
        library(
            "Admin",
            [
                "AccessControl", "RESP",
                "Backups", "CMicroHTTPD", "Commands", "Essentials", "Logging", "MartletBuild",
                "Membership",
                "Placement", "Platform", "Settings",
            ]
        ).using(plugin: "MartletEmbedPlugin", inputs: ["Dashboard"]),
        // Layer 4.
        library(
            "Server",
            [
                "AccessControl", "Admin", "AntiEntropy", "BackupStore", "Backups", "Causality",
                "CCompression", "Commands",
                "Consensus", "ControlPlane", "Engine", "Essentials", "HashSlots", "Hashing", "Jobs",
                "Logging", "MartletBuild", "Membership", "Objects", "PeerProtocol", "Placement",
                "Platform", "RESP", "Records", "ScriptInterface", "Scripting", "Search", "Sessions",
                "Settings", "Storage", "TLS",
            ]),
        library(
            "Simulator",
            [
                "AntiEntropy", "Causality", "Commands", "Consensus", "ControlPlane", "Engine",
                "EngineInterface", "Essentials", "Hashing", "Histories", "Injection", "Jobs",
                "Membership", "Objects",
                "PeerProtocol", "Placement", "Query", "RESP", "Records", "ScriptInterface",
                "Search", "Sessions",
            ]
        ).with(release("-enforce-exclusivity=unchecked")),
        shared("MartletClient", ["Essentials", "HashSlots", "RESP", "TLS"]),
        shared("MartletClientFoundation", ["MartletClient"]),
        // Layer 5.
        program("martlet", ["Platform", "Server"]),
        program(
            "martletctl",
            ["Backups", "Essentials", "MartletBuild", "Placement", "Platform", "TLS"]
        ),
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
                "Objects", "Platform", "Query", "RDB", "RESP",
            ]),
        program(
            "martlet-sim",
            [
                "Essentials", "Injection", "MartletBuild", "Membership", "Placement", "Platform",
                "Simulator",
            ]
        ),

        support("TestStorage", ["Essentials", "Records", "Storage"]),
        support("TestSupport", ["Logging"]),
        tests("HistoriesTests", ["Essentials", "Histories"]),
        tests("EssentialsTests", ["Essentials", "Hashing"]),
        tests("BackupsTests", ["Backups", "Essentials"]),
        tests("CausalityTests", ["Causality", "Essentials"]),
        tests("PlacementTests", ["Essentials", "HashSlots", "Placement"]),
        support("RDBSamples", ["Essentials", "Objects", "RDB"]),
        tests("RDBTests", ["Objects", "RDB", "RDBSamples"]),
        tests("FollowingTests", ["Commands", "Essentials", "Following", "Objects", "RDB", "RESP"]),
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
        tests("QueryTests", ["Essentials", "Query", "RESP", "Records"]),
        tests(
            "SearchTests",
            [
                "Commands", "Injection", "Membership", "Placement", "Query", "RESP", "Search",
                "Simulator",
            ]),
        tests(
            "JobsTests",
            ["Commands", "Essentials", "Jobs", "Placement", "RESP", "Records", "Simulator"]),
        tests(
            "SessionsTests",
            [
                "Commands", "EngineInterface", "Essentials", "Jobs", "Membership", "PeerProtocol",
                "Placement", "RESP", "Records", "Scripting", "Sessions",
            ]),
        tests(
            "SimulatorTests",
            [
                "Causality", "ControlPlane", "Engine", "Essentials", "Injection", "Membership",
                "Objects", "Placement", "RESP", "Records", "Simulator",
            ]),
        tests("martlet-simTests", ["Platform", "Simulator", "martlet-sim"]),
        tests("PlatformTests", ["Essentials", "Platform", "TLS"]),
        tests(
            "StorageTests",
            ["CRocksDB", "Causality", "Engine", "Essentials", "Records", "Storage", "TestStorage"]),
        tests("BackupStoreTests", ["BackupStore", "Storage"]),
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
                "RESP", "TestSupport",
            ],
            data: ["Clients", "Programs"]),
        tests(
            "FuzzTests",
            [
                "Documents", "Query",
                "Causality", "Commands", "Consensus", "ControlPlane", "Engine", "Essentials",
                "Hashing", "Membership", "Objects", "PeerProtocol", "Placement", "RDB",
                "Following", "RDBSamples", "RESP", "Records",
            ]),
        tests("RepositoryTests", []),
    ]
)

// SwiftPM builds one product or all, and links all tests into one program. To build a selection at
// once, keep only the targets that `MARTLET_ONLY_TARGETS` names, separated by spaces, and their
// dependencies.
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
