/// One response to ListObjectsV2.
struct S3Page {
    /// The storage classes whose objects can always be read at once.
    private static let instantClasses = [
        "", "STANDARD", "STANDARD_IA", "ONEZONE_IA", "REDUCED_REDUNDANCY", "GLACIER_IR",
    ]
    private static let archiveClasses = ["GLACIER", "DEEP_ARCHIVE"]
    /// Sorts after every key of a folder, which some stores would otherwise list again.
    private static let folderEnd = Array("\u{10FFFF}".utf8)

    /// Objects and folders, by their whole keys.
    private(set) var entries: [(key: [UInt8], entry: ObjectEntry)] = []
    /// The query parameters that select the next page; nil after the last.
    private(set) var continuation: [String: [UInt8]]?

    /// Nil if the document is no valid listing.
    init?(_ elements: [(name: String, text: String)]) {
        guard elements.last?.name == "ListBucketResult" else { return nil }
        func field(_ name: String) -> String? { elements.last { $0.name == name }?.text }
        let isEncoded = field("EncodingType") == "url"
        var (fields, last) = ([String: String](), [UInt8]())
        for (name, text) in elements {
            fields[name] = text
            guard name == "Contents" || name == "CommonPrefixes" else { continue }
            guard let text = fields[name == "Contents" ? "Key" : "Prefix"] else { return nil }
            let key = isEncoded ? Self.decoded(text) : Array(text.utf8)
            entries.append((key, Self.entry(fields)))
            let end = name == "Contents" ? key : key + Self.folderEnd
            if last.lexicographicallyPrecedes(end) { last = end }
            fields = [:]
        }
        guard field("IsTruncated") == "true" else { return }
        if !last.isEmpty {
            continuation = ["start-after": last]
            return
        }
        // A page is empty if the store has only passed over delete markers.
        guard let token = field("NextContinuationToken") else { return nil }
        continuation = ["continuation-token": Array(token.utf8)]
    }

    private static func entry(_ fields: [String: String]) -> ObjectEntry {
        let storageClass = fields["StorageClass"] ?? ""
        return ObjectEntry(
            size: fields["Size"].flatMap { Int($0) } ?? 0,
            uploaded: fields["LastModified"] ?? "",
            tier: instantClasses.contains(storageClass)
                ? .instant : archiveClasses.contains(storageClass) ? .archive : .unknown)
    }

    /// S3 writes a space as a plus sign.
    private static func decoded(_ text: String) -> [UInt8] {
        var (rest, bytes) = (Array(text.utf8)[...], [UInt8]())
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"),
                let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            {
                bytes.append(value)
                rest = rest.dropFirst(2)
            } else {
                bytes.append(byte == UInt8(ascii: "+") ? 0x20 : byte)
            }
        }
        return bytes
    }
}
