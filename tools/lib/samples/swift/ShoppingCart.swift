import MartletClient

/// The cart of the Dynamo paper (section 4.4): what is added is never lost, wherever and whenever.
///
/// There, things that were removed may come back when carts are merged. Here each item has the
/// number of times that it was added or removed, and the greater one wins: odd means in the cart.
struct ShoppingCart: StoredValue {
    private var changes: [String: Int] = [:]

    init(merging siblings: [ShoppingCart]) {
        for sibling in siblings { changes.merge(sibling.changes, uniquingKeysWith: max) }
    }

    var items: [String] { changes.filter { $0.value % 2 == 1 }.keys.sorted() }

    /// - Parameter item: one line.
    func with(_ item: String, isIn: Bool = true) -> ShoppingCart {
        var cart = self
        let count = changes[item, default: 0]
        // To add what is there counts, too: it goes before a removal that has not seen it.
        cart.changes[item] = isIn ? count + 1 + count % 2 : count + count % 2
        return cart
    }

    init?(storedBytes: [UInt8]) {
        for line in String(decoding: storedBytes, as: UTF8.self).split(separator: "\n") {
            let parts = line.split(separator: " ", maxSplits: 1)
            guard parts.count == 2, let count = Int(parts[0]) else { return nil }
            changes[String(parts[1])] = count
        }
    }

    var storedBytes: [UInt8] { Array(changes.map { "\($1) \($0)\n" }.joined().utf8) }
}

/// A phone and a laptop change one cart, and neither knows of the other.
func shop(_ client: Martlet) async throws {
    let key: Key = "cart:ada"
    let seen = try await client.update(key) { ShoppingCart(merging: $0).with("bread").with("tea") }
    let cart = ShoppingCart(merging: seen.values)
    try await client.put(key, cart.with("milk"), replacing: seen.context)
    try await client.put(key, cart.with("tea", isIn: false), replacing: seen.context)
    let siblings = try await client.getVersioned(key, as: ShoppingCart.self).values
    let merged = try await client.update(key) { ShoppingCart(merging: $0) }
    print("cart: \(siblings.count) siblings make", merged.values[0].items)
}
