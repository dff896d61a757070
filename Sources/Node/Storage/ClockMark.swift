internal import Glibc

/// Where the members' common clock stood beside the clock of this machine, which runs on while no
/// process does: what members go by who have all ended, and of whose wall clocks some are wrong.
///
///     file "clock-mark" in the directory, one line, words apart by a space:
///     version = 1, boot id, ms from the machine's start to the beginning of 1970 (mostly below 0)
///
/// On disk. It holds for as long as the machine runs on, and need not outlive a loss of power.
public struct ClockMark: Sendable {
    private static let version = "1"
    private static let name = "clock-mark"

    private let path: String

    public init(directory: String) { path = directory + "/" + Self.name }

    /// The common time, in ms since 1970, as a process has noted it since the machine started.
    public func commonMs() -> UInt64? {
        let words = DataDirectory.text(of: path).split(separator: " ")
        guard words.count == 3, words[0] == Self.version, words[1] == Self.bootID,
            let startMs = Int64(words[2]), let upMs = Self.upMs
        else { return nil }
        let (ms, overflow) = upMs.subtractingReportingOverflow(startMs)
        // Whatever the file says: nobody reckons with times beyond that.
        return overflow || ms > 1 << 42 ? nil : UInt64(exactly: ms)
    }

    /// A failure costs the next start its memory, and nothing else.
    public func note(commonMs: UInt64) {
        guard let upMs = Self.upMs, let commonMs = Int64(exactly: commonMs) else { return }
        let line = Array("\(Self.version) \(Self.bootID) \(upMs - commonMs)\n".utf8)
        let draft = path + ".new"
        let descriptor = unsafe open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return }
        let count = unsafe line.withUnsafeBytes {
            unsafe write(descriptor, $0.baseAddress, $0.count)
        }
        guard close(descriptor) == 0, count == line.count else { return }
        _ = unsafe rename(draft, path)
    }

    /// Differs after each restart of the machine.
    public static var bootID: Substring {
        DataDirectory.text(of: "/proc/sys/kernel/random/boot_id")[...]
    }

    /// How long the machine has run, asleep or not.
    private static var upMs: Int64? {
        let seconds = DataDirectory.text(of: "/proc/uptime").prefix { $0 != " " }
        return Double(seconds).map { Int64($0 * 1000) }
    }
}
