internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP

/// Gives `DBSIZE` and `KEYS` in the middle of a `MULTI` block the replies of their place.
///
/// They run after the commit, so they also see the block's later writes. The transaction therefore
/// probes whether each of those keys exists before it is written and at the end, and the difference
/// is taken out of the reply. The probes' replies follow those of the block's commands.
struct DeferredListings {
    private struct Listing {
        let place: Int
        let database: Database
        /// Nil for `DBSIZE`.
        let pattern: Glob?
    }

    /// The places of the two probes of a key that the command at `place` may write.
    private struct Write {
        let key: TransactionKey
        let place: Int
        let before: Int
        var after = 0
    }

    /// Each is compared with every later write. Further ones show the state after the commit.
    private static let listingsMax = 16

    /// Of the commands and the probes.
    private(set) var replyCount: Int
    private var listings: [Listing] = []
    private var writes: [Write] = []
    private var ended: [(listing: Listing, writes: [Write])] = []

    init(commandCount: Int) { replyCount = commandCount }

    /// Takes any command that runs after the current transaction.
    mutating func add(_ words: [[UInt8]], at place: Int, in database: Database) {
        guard listings.count + ended.count < Self.listingsMax,
            let id = CommandUse.all(in: ArgumentList(words)).last?.spec.id,
            id == .dbSize || id == .keys, ClientSession.refusalBySize(of: words, id) == nil
        else { return }
        let pattern = id == .keys ? words.last.map { Glob($0) } : nil
        listings.append(Listing(place: place, database: database, pattern: pattern))
    }

    mutating func probe(
        _ keys: [TransactionKey], before place: Int, in part: inout ExecPlan.Part
    ) {
        for key in keys where listings.contains(where: { $0.database == key.database }) {
            let before = probe(key, in: &part)
            writes.append(Write(key: key, place: place, before: before))
        }
    }

    mutating func endPart(_ part: inout ExecPlan.Part) {
        for index in writes.indices { writes[index].after = probe(writes[index].key, in: &part) }
        ended += listings.map { ($0, writes) }
        (listings, writes) = ([], [])
    }

    private mutating func probe(_ key: TransactionKey, in part: inout ExecPlan.Part) -> Int {
        let request = KeyRequest(key: key.bytes, operation: Operation("EXISTS"))
        guard let run = CommandRun(.key(request), named: "exists", in: key.database) else {
            fatalError("EXISTS cannot run in a transaction")
        }
        part.items.append(.command(run))
        part.places.append(replyCount)
        replyCount += 1
        return replyCount - 1
    }

    func correct(_ replies: inout [Reply]) {
        for (listing, writes) in ended where !replies[listing.place].isError {
            var (seen, created, deleted) = (Set<[UInt8]>(), Set<[UInt8]>(), [[UInt8]]())
            for write in writes
            where write.place > listing.place && write.key.database == listing.database {
                let key = write.key.bytes
                guard seen.insert(key).inserted, listing.pattern?.matches(key) ?? true else {
                    continue
                }
                let change = [replies[write.before], replies[write.after]]
                if change == [.integer(0), .integer(1)] { created.insert(key) }
                if change == [.integer(1), .integer(0)] { deleted.append(key) }
            }
            if case .integer(let count) = replies[listing.place] {
                let change = Int64(deleted.count - created.count)
                replies[listing.place] = .integer(max(0, count + change))
            } else if case .array(var keys) = replies[listing.place] {
                let changed = created.union(deleted)
                keys.removeAll {
                    if case .bulk(let key) = $0 { changed.contains(key) } else { false }
                }
                replies[listing.place] = .array(keys + deleted.map { .bulk($0) })
            }
        }
    }
}
