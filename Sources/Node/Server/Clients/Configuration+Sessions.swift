internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

extension Configuration {
    /// The most bytes that the strings of one reply may have.
    var replyBytesMax: Int { max(clientOutputBytesMax, RequestLimits.replySizeMaxFloor) }

    var sessionSettings: SessionSettings {
        var settings = SessionSettings()
        settings.consistencyMode = consistencyMode
        settings.ordersKeys = pipelineOrder == .connection
        settings.requestTimeoutMs = requestTimeoutMs
        settings.clockDriftMsMax = clockDriftMsMax
        settings.isClusterMode = isClusterMode
        settings.allowsFlush = allowsFlush
        settings.isRecoveringACL = isRecoveringACL
        settings.idleTimeoutSeconds = idleTimeoutSeconds
        settings.valueBytesMax = valueBytesMax
        settings.commandBytesMax = commandBytesMax
        settings.replyBytesMax = replyBytesMax
        settings.clientOutputBytesMax = clientOutputBytesMax
        settings.clientMemoryBytesMax = clientMemoryBytesMax
        settings.scriptMemoryBytesMax = scriptMemoryBytesMax
        settings.scriptTimeLimitMs = scriptTimeLimitMs
        settings.trackedKeysMax = trackedKeysMax
        settings.aclLogEntriesMax = aclLogEntriesMax
        settings.slowlogEntriesMax = slowlogEntriesMax
        settings.slowlogThresholdUs = slowlogThresholdUs
        settings.passwordDigest = password.digest
        settings.lacksClusterSecret = !clusterSecret.isSet
        settings.requiresTLS = tls == .yes
        return settings
    }
}
