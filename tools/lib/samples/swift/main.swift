import MartletClient

let calls = CallCounter()
var configuration = Martlet.Configuration(nodes: Array(CommandLine.arguments.dropFirst()))
configuration.balancing = .hash
configuration.observer = calls
let client = try Martlet(configuration)
for example in [shop, visit, count, hurry] { try await example(client) }
await client.close()
print("observed: \(calls["INCRBY"]) increments")
