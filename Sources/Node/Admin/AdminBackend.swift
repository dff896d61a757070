public import MartletAccessControl
public import MartletMembership
public import MartletPlacement
public import MartletRESP

/// What the admin port asks of the node.
///
/// Called on the threads of the admin port, many at a time; a call may wait for the node's loops,
/// but not for ever: one that gets no answer throws.
public protocol AdminBackend: Sendable {
    /// Why requests cannot be served yet or any more; nil when they can. Must not wait.
    var unreadiness: String? { get }
    /// The same, but nil if it is only a condition of the node in which no peer is better off.
    var reasonToAvoid: String? { get }

    func status() throws(AdminError) -> StatusReport
    func ring() throws(AdminError) -> RingReport
    /// Asks all members that can be reached.
    func statistics() throws(AdminError) -> StatisticsReport
    func hints() throws(AdminError) -> HintReport
    func indexes() throws(AdminError) -> [IndexReport]
    func repair(listsPartitions: Bool) throws(AdminError) -> RepairReport
    /// Has replicas compare what they hold now.
    func compareNow(_ order: RepairOrder) throws(AdminError) -> RepairReport
    func keyspaces() throws(AdminError) -> KeyspaceReport
    /// Makes the keyspace, or changes what is named of it, and returns once that is made. Keys
    /// get another n by a plan, afterwards.
    func setKeyspace(
        prefix: [UInt8], _ quorums: Quorums, n: Keyspace.Replicas?, mode: Keyspace.Mode?,
        atomicity: Keyspace.AtomicitySetting?, scope: Keyspace.ScopeSetting?
    ) throws(AdminError) -> KeyspaceReport
    /// Makes `change` first, unless the update would then be refused.
    func setBound(_ update: SizeBound.Update, after change: TopologyChange?) throws(AdminError)
        -> KeyspaceReport
    func setChangePolicy(_ policy: ChangeStream.Policy) throws(AdminError) -> KeyspaceReport
    func unsetKeyspace(prefix: [UInt8]) throws(AdminError) -> KeyspaceReport
    func setDatabase(_ database: Database, isLinearizable: Bool) throws(AdminError)
        -> KeyspaceReport
    /// What it would mean to go on without these members, named by numbers or ids.
    func planRemoval(_ removal: Removal, of words: [String]) throws(AdminError) -> RemovalReport
    /// Goes on without them, and returns once that is decided.
    func remove(_ removal: Removal, _ words: [String]) throws(AdminError) -> RemovalReport
    func transfers() throws(AdminError) -> TransferReport
    /// Has members, named by numbers or ids, give up what they hold and leave then. Returns once
    /// that is planned.
    func leave(_ words: [String]) throws(AdminError) -> TransferReport
    /// Gives a member another weight, and returns once it is planned what follows from that.
    func weigh(_ word: String, weight: Int) throws(AdminError) -> TransferReport
    func rezone(_ word: String, zone: String) throws(AdminError) -> TransferReport
    /// Gives up a member that is lost, and plans that another one gets what it held.
    func replace(_ lost: String, by heir: String) throws(AdminError) -> TransferReport
    /// Splits partitions until they are so many, and returns once that is made.
    func split(into partitions: Int) throws(AdminError) -> TransferReport
    /// Sets the cluster's number of replicas, and returns once that is planned.
    func replicate(_ n: Int) throws(AdminError) -> TransferReport
    /// As `transfers`, with how good the goal is: that takes longer.
    func plan() throws(AdminError) -> TransferReport
    /// As `plan`, as if the change had been made.
    func preview(_ dryRun: DryRun) throws(AdminError) -> TransferReport
    /// - Parameter plan: its number; nil for the one that this node knows.
    func steer(_ order: MovePlan.Order, plan: UInt64?) throws(AdminError) -> TransferReport
    /// Asks all members that can be reached.
    func regions() throws(AdminError) -> RegionReport
    /// Returns once the change is made, and what it moves is planned.
    func changeRegions(_ change: RegionChange) throws(AdminError) -> TransferReport
    /// What the node does with its backups: that operation, or else its current or last one.
    func backup(operation: Int?) throws(AdminError) -> BackupReport
    /// Begins with it, and returns at once.
    func beginBackup(_ order: BackupOrder) throws(AdminError) -> BackupReport
    /// Ends that operation, or all that are running.
    func stopBackup(operation: Int?) throws(AdminError) -> BackupReport
    func upgrade() throws(AdminError) -> UpgradeReport
    /// Raises the feature level to the highest that this node supports, and waits for the commit.
    func finalizeUpgrade() throws(AdminError) -> UpgradeReport
    func explain(key: [UInt8], in database: Database) throws(AdminError) -> KeyReport
    /// Runs a `DKEYS` command that does not wait for a job.
    func runKeysCommand(_ arguments: [[UInt8]], as user: User) throws(AdminError) -> Reply
    func metrics() throws(AdminError) -> [Metric]
}

/// Why the node did not answer the admin port.
public enum AdminError: Error, Equatable, CustomStringConvertible {
    /// The node does not serve now; the text says why, for people.
    case unavailable(String)
    /// The question makes no sense, such as a key over the limit, or a change cannot be made.
    case refused(String)

    public var description: String {
        switch self {
        case .unavailable(let reason), .refused(let reason): reason
        }
    }
}
