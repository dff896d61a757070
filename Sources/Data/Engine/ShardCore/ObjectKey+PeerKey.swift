internal import MartletEssentials
package import MartletPeerProtocol
internal import MartletPlacement
package import MartletRecords

extension PeerKey {
    init(_ key: ObjectKey) { self.init(position: key.position.rawValue, bytes: key.bytes) }
}

extension ObjectKey {
    package init(_ key: PeerKey) {
        self.init(position: Position(rawValue: key.position), bytes: key.bytes)
    }
}
