/// How many values the next batch of a long read asks for.
///
/// Value sizes are not known in advance, so the window starts small, grows while the replies are
/// small, and shrinks when a connection is lost, which is how a node refuses too large a reply.
struct BatchWindow: Sendable {
    /// Values of up to 2 MiB fit the default `client-output-limit`.
    static let initial = 32
    /// Well below the number of arguments that `DCALL` takes.
    static let most = 16_384
    private static let replySizeTarget = 8 << 20

    private(set) var count = initial
    private var growth = 8

    /// A batch was answered, and its largest value had `largest` bytes.
    mutating func noteAnswer(largest: Int) {
        count = max(1, min(count * growth, Self.replySizeTarget / max(1, largest), Self.most))
    }

    /// The connection ended before the reply to a batch of `sent` values.
    mutating func noteLoss(of sent: Int) {
        count = max(1, sent / 8)
        growth = 2
    }
}
