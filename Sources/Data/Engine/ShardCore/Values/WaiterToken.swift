internal import MartletPeerProtocol

/// Stands for work that waits for the store, which only hands it back.
struct WaiterToken: Sendable, Equatable {
    enum Owner: Sendable { case coordination, maintenance }

    let owner: Owner
    /// Chosen by the owner.
    let number: UInt64
}

/// Why the store does not take a write.
enum StoreRefusal: Sendable { case clock, corrupt, diskFull, flushed, overloaded }

extension PeerMessage.Refusal {
    init(_ refusal: StoreRefusal) {
        switch refusal {
        case .clock: self = .clock
        case .corrupt: self = .corrupt
        case .diskFull: self = .diskFull
        case .flushed: self = .epoch
        case .overloaded: self = .overloaded
        }
    }
}
