internal import MartletEssentials

/// What a run is sure to have. Runs about data draw a random subset of everything else besides.
public enum RunKind: String, CaseIterable, Sendable {
    /// Clients' data, while everything goes wrong.
    case data
    /// Who leads and who votes, while members come and go and those who decide are aimed at.
    case agreement
    /// Clients' data, with clients that send hundreds of commands at once, on keys that others
    /// write to, too.
    case pipelines
    /// Clients' data, with flushes in the middle, and clients that scan.
    case flushes
    /// As `agreement`, with disks that are put back or copied.
    case restores
    /// Clients' data, while members join, leave and change their weights all the time.
    case moves

    /// One seed in so many is about agreement, and of these one in so many restores disks.
    private static let agreementOneIn = 4
    private static let restoresOneIn = 4
    /// Of the others one in so many has pipelines, and one in so many of the rest has flushes.
    private static let pipelinesOneIn = 3
    private static let flushesOneIn = 4

    /// Whether it is about the members' log, and not about clients' data.
    var isAboutLog: Bool { self == .agreement || self == .restores }

    /// The seed's kind is drawn apart from all else, so that it can be known without a run.
    public init(of seed: UInt64) {
        var random = SeededRandom(seed: ~seed)
        if random.oneIn(Self.agreementOneIn) {
            self = random.oneIn(Self.restoresOneIn) ? .restores : .agreement
        } else if random.oneIn(Self.pipelinesOneIn) {
            self = .pipelines
        } else {
            // Half of these move partitions instead. Not by a further draw: a plan begins with the
            // same ones, and would never have what it draws otherwise.
            let isData = !random.oneIn(Self.flushesOneIn)
            self = isData ? .data : seed % 2 == 0 ? .moves : .flushes
        }
    }
}
