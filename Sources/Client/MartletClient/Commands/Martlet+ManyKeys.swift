internal import MartletHashSlots
internal import MartletRESP

extension Martlet {
    /// The values of many keys, in their order; nil where there is none.
    ///
    /// The keys are divided among the nodes that hold them, which are asked at the same time. If
    /// one part fails, all does. A part of more than 32 keys is read in several batches, whose
    /// sizes follow those of the values.
    public func mget<Value: StoredValue>(
        _ keys: [Key], as type: Value.Type = String.self
    ) async throws -> [Value?] {
        try await MultiGet(client: self).values(of: keys, as: type)
    }
}

/// Some of the keys or commands of a call, and the node that is asked for them.
struct Part: Equatable {
    let node: Endpoint?
    var places: [Int]
}

/// An `mget`, divided among nodes.
struct MultiGet {
    let client: Martlet

    func values<Value: StoredValue>(of keys: [Key], as type: Value.Type) async throws -> [Value?] {
        let parts = Self.divide(keys, by: client.carrier.slots)
        let answers = await withTaskGroup(
            of: Result<(places: [Int], values: [Value?]), ClientError>.self
        ) { group in
            for part in parts {
                group.addTask { await get(part, of: keys, as: type) }
            }
            var answers: [Result<(places: [Int], values: [Value?]), ClientError>] = []
            for await answer in group {
                answers.append(answer)
                if case .failure = answer { group.cancelAll() }
            }
            return answers
        }
        var values = [Value?](repeating: nil, count: keys.count)
        for answer in answers {
            let (places, found) = try answer.get()
            for (place, value) in zip(places, found) { values[place] = value }
        }
        return values
    }

    /// Each key goes to the first of its replicas.
    static func divide(_ keys: [Key], by slots: SlotTable?) -> [Part] {
        var parts: [Part] = []
        var partOfNode: [Endpoint?: Int] = [:]
        for place in keys.indices {
            let node = slots?.first(of: MartletHashSlots.slot(of: keys[place].bytes))
            if let part = partOfNode[node] {
                parts[part].places.append(place)
            } else {
                partOfNode[node] = parts.count
                parts.append(Part(node: node, places: [place]))
            }
        }
        return parts
    }

    private func get<Value: StoredValue>(
        _ part: Part, of keys: [Key], as type: Value.Type
    ) async -> Result<(places: [Int], values: [Value?]), ClientError> {
        let (replies, failure) = await BatchedRead(client: client, count: part.places.count).run {
            let wanted = part.places[$0].map { keys[$0].bytes }
            return Command(
                [Array("MGET".utf8)] + wanted, options: client.options, key: wanted.first,
                node: part.node, isRead: true)
        }
        if let failure { return .failure(failure) }
        do throws(ClientError) {
            return .success((part.places, try MartletRESP.Reply.array(replies).values(type)))
        } catch {
            return .failure(error)
        }
    }
}
