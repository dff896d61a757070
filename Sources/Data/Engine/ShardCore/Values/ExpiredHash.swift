internal import MartletCausality
internal import MartletObjects
internal import MartletRecords

/// A hash with expired fields, as this replica has it.
struct ExpiredHash: Sendable {
    let key: ObjectKey
    let context: CausalContext
    let fingerprint: UInt64

    init(_ key: ObjectKey, _ object: borrowing Object) {
        (self.key, context, fingerprint) = (key, object.context, object.fingerprint)
    }
}
