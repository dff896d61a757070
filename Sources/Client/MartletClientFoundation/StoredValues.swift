public import FoundationEssentials
public import MartletClient

extension Data: StoredValue {
    public init?(storedBytes: [UInt8]) { self.init(storedBytes) }
    public var storedBytes: [UInt8] { Array(self) }
}

/// Stored as its `uuidString`. Lower case is read too.
extension UUID: StoredValue {
    public init?(storedBytes: [UInt8]) {
        // Foundation ignores what follows a NUL.
        guard storedBytes.count == 36, let text = String(storedBytes: storedBytes) else {
            return nil
        }
        self.init(uuidString: text)
    }

    public var storedBytes: [UInt8] { uuidString.storedBytes }
}
