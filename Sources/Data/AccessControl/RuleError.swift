/// Why a rule of `ACL SETUSER` is rejected, in the words of Redis.
enum RuleError: String, Error {
    case syntax = "Syntax error"
    case unknownName = "Unknown command or category name in ACL"
    case nestedFirstArgument = "Allowing first-arg of a subcommand is not supported"
    case noSuchPassword = "The password you are trying to remove from the user does not exist"
    case malformedHash = """
        The password hash must be exactly 64 characters and contain only lowercase hexadecimal \
        characters
        """
    case patternAfterAllKeys = """
        Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not \
        have any effect. Try 'resetkeys' to start with an empty list of patterns
        """
    case patternAfterAllChannels = """
        Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not \
        have any effect. Try 'resetchannels' to start with an empty list of channels
        """
    case databaseRule = "Database rules are not supported: use '-select' and '+select|N'"
    case patternTooLong = "The pattern is too long"
}
