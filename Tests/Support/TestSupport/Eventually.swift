internal import Foundation

/// Waits until `condition` holds; false when it does not in time.
public func eventually(
    withinSeconds seconds: Double = 20, _ condition: () throws -> Bool
) rethrows -> Bool {
    let deadline = Date(timeIntervalSinceNow: seconds)
    while true {
        if try condition() { return true }
        guard Date() < deadline else { return false }
        usleep(10_000)
    }
}
