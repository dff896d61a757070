internal import MartletCommands
internal import MartletRESP
internal import MartletReplication

extension ReadCoordinator {
    /// A read that is over: its requests are the `Coordinator`'s again, and its entry, pinned.
    struct End {
        enum Outcome {
            /// - Parameter isHeld: false when the copies differed and nobody has repaired them:
            ///   then only writes go on, which carry the merged object to every replica, and all
            ///   else reads again.
            case finished(isHeld: Bool)
            /// Too few replicas have answered in time.
            case missed(ReadQuorum.Shortfall)
            /// Too few can be reached: nobody was asked.
            case unattainable(Reply)
        }

        var flight: ReadFlight
        let outcome: Outcome

        /// A method, because optional chaining reaches an end where it lies: what a read is made of
        /// is long, and not to be copied for its last step.
        mutating func update(_ body: (inout End) -> Void) { body(&self) }
    }
}
