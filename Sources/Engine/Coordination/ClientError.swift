internal import MartletRESP

/// What clients are told in more than one place: stable, since they act on it.
enum ClientError {
    static let abandoned = Reply.error(
        "TRYAGAIN", .unknown, "keys were moved or flushed while the command ran")
    static let diskFull = Reply.error(
        "DISKFULL", .notDone, "the disk is nearly full: only reads and deletes are accepted")
    static let unknownKey = Reply.error(
        "NOQUORUM", .notDone, "no primary of the key answered, and no hint tells of it")
    static let uncovered = Reply.error(
        "NOQUORUM", .notDone, "no primary of the key answered: deletions and deadlines need one")
    static let notRemoved = Reply.error(
        "NOQUORUM", .unknown, "the write was made, beside something that could not be removed")
    static let tooManyLoads = Reply.error("OVERLOADED", .notDone, "too many keys wait for the disk")
    static let diskBehind = Reply.error(
        "OVERLOADED", .notDone, "the disk is too far behind to read more")
    static let tooManyReads = Reply.error(
        "OVERLOADED", .notDone, "too many reads wait for the disk")
}
