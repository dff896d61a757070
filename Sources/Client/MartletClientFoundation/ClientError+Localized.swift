public import FoundationEssentials
public import MartletClient

extension ClientError: LocalizedError {
    public var errorDescription: String? { localizedDescription }
}
