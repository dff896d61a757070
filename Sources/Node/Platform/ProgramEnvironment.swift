internal import Glibc

/// The environment variables of this process.
public enum ProgramEnvironment {
    /// Bytes that are not UTF-8 become U+FFFD. Of two entries with one name the first counts, as
    /// for getenv(3).
    public static var all: [String: String] {
        var variables: [String: String] = [:]
        var next = unsafe environ
        while let entry = unsafe next.pointee {
            unsafe next += 1
            let bytes = unsafe Array(String(cString: entry).utf8)
            guard let equals = bytes.firstIndex(of: UInt8(ascii: "=")) else { continue }
            let name = String(decoding: bytes[..<equals], as: UTF8.self)
            guard variables[name] == nil else { continue }
            variables[name] = String(decoding: bytes[(equals + 1)...], as: UTF8.self)
        }
        return variables
    }
}
