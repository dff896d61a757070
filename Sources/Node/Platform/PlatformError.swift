internal import Glibc
internal import MartletCUV

/// What the operating system refused: the payloads are what an operator needs to act on it.
public enum PlatformError: Error, Equatable, CustomStringConvertible {
    /// Somebody else listens there; the payload is `host:port`.
    case addressInUse(String)
    /// No interface of this machine has the address.
    case addressNotAvailable(String)
    /// The name has no address.
    case hostNotFound(String)
    /// It is unknown whether the name has an address.
    case lookupFailed(String, reason: String)
    /// A name could not be resolved, and its last known address could not be reached.
    indirect case lastKnownAddressFailed(lookup: PlatformError, connect: PlatformError)
    case connectionRefused(String)
    case connectionReset(String)
    case timedOut(String)
    /// The file, directory or address that may not be used.
    case permissionDenied(String)
    case notFound(String)
    /// Everything else: what was tried, on what, and the system's words for what went wrong.
    case failed(operation: String, subject: String, reason: String)

    public var description: String {
        switch self {
        case .addressInUse(let address): "\(address): address already in use"
        case .addressNotAvailable(let address): "\(address): not an address of this machine"
        case .hostNotFound(let host): "\(host): host not found in DNS"
        case .lookupFailed(let host, let reason): "\(host): DNS lookup failed: \(reason)"
        case .lastKnownAddressFailed(let lookup, let connect):
            "\(lookup); at its last known address: \(connect)"
        case .connectionRefused(let address): "\(address): connection refused"
        case .connectionReset(let address): "\(address): connection reset"
        case .timedOut(let address): "\(address): timed out"
        case .permissionDenied(let subject): "\(subject): permission denied"
        case .notFound(let subject): "\(subject): no such file or directory"
        case .failed(let operation, let subject, let reason):
            "\(subject): \(operation) failed: \(reason)"
        }
    }
}

// The only place where status codes of libuv and the system become errors of ours. libuv's codes
// are the negated numbers of the system on every platform that we run on.
extension PlatformError {
    /// Converts a negative result of libuv.
    init(status: Int32, operation: String, subject: String) {
        switch status {
        case UV_EADDRINUSE.rawValue: self = .addressInUse(subject)
        case UV_EADDRNOTAVAIL.rawValue: self = .addressNotAvailable(subject)
        case UV_ECONNREFUSED.rawValue: self = .connectionRefused(subject)
        case UV_ECONNRESET.rawValue, UV_EPIPE.rawValue: self = .connectionReset(subject)
        case UV_ETIMEDOUT.rawValue: self = .timedOut(subject)
        case UV_EACCES.rawValue, UV_EPERM.rawValue: self = .permissionDenied(subject)
        case UV_ENOENT.rawValue: self = .notFound(subject)
        default:
            let reason = unsafe String(cString: uv_strerror(status))
            self = .failed(operation: operation, subject: subject, reason: reason)
        }
    }

    /// Converts an error number of the system.
    init(errorNumber: Int32, operation: String, subject: String) {
        self.init(status: -errorNumber, operation: operation, subject: subject)
    }

    /// Converts the error number that the system call just made has left.
    static func last(operation: String, subject: String) -> PlatformError {
        PlatformError(errorNumber: errno, operation: operation, subject: subject)
    }
}
