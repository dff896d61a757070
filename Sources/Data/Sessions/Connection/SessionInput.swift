internal import MartletCommands
internal import MartletRESP

/// The bytes that a client has sent, and the command that is being read from them.
struct SessionInput {
    var parser = RequestParser()
    /// Whether the last read filled the read buffer, so that more may wait in the socket.
    var wasReadFull = false
    /// The arguments of a command that the session executes itself, while it starts; else empty.
    var arguments: [[UInt8]] = []
    /// The commands in so many bytes of the input have arrived behind a write with an unknown
    /// outcome.
    var refusedBytes = 0

    /// Bytes received and not parsed yet; `.max` if more may wait in the socket.
    @inline(__always)
    var unparsedBytes: Int { wasReadFull ? .max : parser.unreadSize }

    /// Applies from the next command on. An unauthenticated client may send only small commands.
    mutating func setLimits(_ configuration: SessionSettings, isAuthenticated: Bool) {
        var limits = configuration.requestLimits
        limits.isRestricted = !isAuthenticated
        parser.limits = limits
    }
}

extension SessionSettings {
    /// Of an authenticated client.
    var requestLimits: RequestLimits {
        var limits = RequestLimits()
        limits.argumentSizeMax = valueBytesMax + KeyRequest.keySizeMax
        limits.commandSizeMax = commandBytesMax
        limits.replySizeMax = replyBytesMax
        return limits
    }
}
