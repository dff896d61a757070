internal import MartletEssentials
internal import MartletObjects
public import MartletPlacement
public import MartletRecords

/// One index on one replica: which records a key has in it.
public final class LocalIndex: Sendable {
    public let id: UInt32
    public let schema: IndexSchema
    public let keys: IndexKeys

    public init(id: UInt32, _ schema: IndexSchema) {
        (self.id, self.schema, keys) = (id, schema, IndexKeys(id: id))
    }

    public func covers(_ key: ObjectKey) -> Bool {
        schema.prefixes.contains { key.bytes.starts(with: $0) } && key.database == .zero
    }

    /// Adds the changes that give the key the records of `new`, or none for nil.
    ///
    /// - Parameter isDifference: whether all records of `old` are known to be stored. Otherwise
    ///   any of them may be.
    public func update(
        _ key: ObjectKey, from old: KeyContents?, to new: KeyContents?, isDifference: Bool,
        into changes: inout [WriteBatch.Change]
    ) {
        let (owner, row) = (key.owner, new.map { schema.row(of: $0, storedFor: key) })
        func write(_ prefix: [UInt8], _ value: [UInt8]?) {
            let (family, name) = (IndexKeys.family, prefix + owner)
            changes.append(
                value.map { .put(family, key: name, value: $0) } ?? .delete(family, key: name))
        }
        write(keys.rows, row?.record(schema))
        // Release 0.4.0 may have stored all postings of such a field in place of this one.
        for index in schema.fields.indices
        where isDifference && row?.fields[index].flags.contains(.uncertain) == true {
            write(keys.postings(of: index, .uncertain), [])
        }
        if isDifference, let old, new?.hasValues(of: old) == true { return }
        let former = old.map { schema.row(of: $0, storedFor: key) }
        for (index, field) in schema.fields.enumerated() {
            guard field.vectorFormat == nil else {
                let (was, isPresent) = (former?.has(index) == true, row?.has(index) == true)
                if let new, isPresent {
                    if isDifference, was, old?.hasValue(of: field, like: new) == true { continue }
                    write(keys.vectors(of: index), new.vectors(of: field))
                } else if was || old?.state == .unreadable {
                    write(keys.vectors(of: index), nil)
                }
                continue
            }
            if isDifference, let former, row?.hasValues(of: former, in: index) == true { continue }
            let before = former.map { postings(of: index, in: $0) } ?? []
            let after = row.map { postings(of: index, in: $0) } ?? []
            var stale = Set(before)
            for posting in after where stale.remove(posting) == nil || !isDifference {
                write(posting, [])
            }
            for posting in before where stale.contains(posting) { write(posting, nil) }
        }
    }

    /// The names of a field's postings without their owner, each once.
    public func postings(of field: Int, in row: Row) -> [[UInt8]] {
        guard field < schema.fields.count else { return [] }
        guard !row.fields[field].flags.contains(.uncertain) else {
            return [keys.postings(of: field, .uncertain)]
        }
        var names: [[UInt8]] = []
        if schema.fields[field].hasNumbers {
            _ = row.containsNumber(in: field) { number in
                names.append(keys.postings(of: field, .number))
                names[names.count - 1].appendBigEndian(number.value.ordered)
                return false
            }
        } else {
            _ = row.containsTerm(in: field) { term in
                names.append(keys.postings(of: field, termsFrom: row.bytes[term]))
                names[names.count - 1].append(0)
                return false
            }
        }
        return names.count > 1 ? names.distinct : names
    }

    /// Deletes the rows and vectors at these positions. Their postings are left to a sweep.
    public func deletions(of positions: ClosedRange<Position>) -> [WriteBatch.Change] {
        let fields = schema.fields.indices.filter { schema.fields[$0].vectorFormat != nil }
        return ([keys.rows] + fields.map(keys.vectors(of:))).map { prefix in
            let (from, to) = IndexKeys.range(prefix, positions)
            return .deleteRange(IndexKeys.family, from: from, to: to)
        }
    }
}

extension Row {
    func has(_ field: Int) -> Bool { fields[field].flags.contains(.present) }

    fileprivate func hasValues(of other: Row, in field: Int) -> Bool {
        let (mine, theirs) = (fields[field], other.fields[field])
        return mine.flags == theirs.flags && bytes[mine.values] == other.bytes[theirs.values]
    }
}
