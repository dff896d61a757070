internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform

/// The options that only `mirror` has.
struct MirrorOptions: Equatable {
    static let help = """
        'mirror' keeps the Redis or Valkey at URL equal to the keys that have 'changes' set (see
        'martletctl help keyspace'), until it is stopped. It first copies them all, and deletes
        those of the target that the cluster lacks. URL is redis://[USER[:PASSWORD]@]HOST[:PORT], or
        rediss:// for TLS. The password may also be in MARTLET_TARGET_PASSWORD, or in the file that
        MARTLET_TARGET_PASSWORD_FILE names. '--match' and '--database' select fewer keys.
        It spares keys that may exist only in the target: those that 'follow' has excluded, those
        that the cluster cannot hold, and those of a database that is empty in the cluster at first.

          --state FILE          where the cursor is kept (default: mirror-HOST-PORT.json)
          --once                exit as soon as the target is current
          --exclude PATTERN     neither write nor delete these keys; repeatable
          --force               spare only the keys of --exclude
          --target-cacert FILE  trust these CAs for the target, not the system's
          --target-cert FILE    the client certificate for the target
          --target-key FILE     its private key
          --target-sni NAME     verify this name instead of the target's host
          --target-insecure     do not verify the target
        """

    private static let targetPrefix = "--target-"

    private(set) var statePath: String?
    private(set) var stopsWhenCurrent = false
    private(set) var exclusions: [String] = []
    private(set) var isForced = false
    private(set) var tls = ToolTLSOptions()

    /// Returns false if the option is not one of these.
    mutating func take(_ word: String, _ rest: inout ArraySlice<String>) throws(Failure) -> Bool {
        func value() throws(Failure) -> String {
            guard let value = rest.popFirst() else { throw .usage("'\(word)' needs a value") }
            return value
        }
        if word == "--once" {
            stopsWhenCurrent = true
        } else if word == "--force" {
            isForced = true
        } else if word == "--exclude" {
            exclusions.append(try value())
        } else if word == "--state" {
            statePath = try value()
        } else if word.hasPrefix(Self.targetPrefix),
            let option = ToolTLSOptions.named("--" + word.dropFirst(Self.targetPrefix.count))
        {
            tls.set(option.name, to: option.placeholder == nil ? "" : try value())
        } else {
            return false
        }
        return true
    }

    /// How to connect to the target.
    func configuration(for url: RedisURL) throws -> Martlet.Configuration {
        let environment = ProgramEnvironment.all
        var configuration = Martlet.Configuration(nodes: [url.address])
        configuration.user = url.user.map { String(decoding: $0, as: UTF8.self) }
        configuration.password =
            try url.password.map { String(decoding: $0, as: UTF8.self) }
            ?? Secrets.clientPassword(
                variable: environment["MARTLET_TARGET_PASSWORD"],
                fileVariable: environment["MARTLET_TARGET_PASSWORD_FILE"])
        (configuration.followsRing, configuration.hedgesReads) = (false, false)
        // One command may restore hundreds of megabytes.
        (configuration.timeout, configuration.readPatience) = (.seconds(60), .seconds(60))
        configuration.isolatesReads = false
        if url.usesTLS || tls.isEnabled {
            configuration.tls = Martlet.TLS(
                caFile: tls.caFile, certificateFile: tls.certificateFile, keyFile: tls.keyFile,
                serverName: tls.serverName, verifiesServer: tls.verifiesServer)
        }
        return configuration
    }
}
