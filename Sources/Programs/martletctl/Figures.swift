internal import MartletEssentials

/// Shares and sizes as people read them.
extension Figures {
    static func percent(_ part: Double) -> String { decimal(part * 100, digits: 1) + " %" }

    static func bytes(_ count: Double) -> String {
        let units = ["B", "KiB", "MiB", "GiB", "TiB"]
        var (value, unit) = (count, 0)
        while value >= 1024, unit < units.count - 1 {
            value /= 1024
            unit += 1
        }
        return decimal(value, digits: unit > 0 && value < 10 ? 1 : 0) + " " + units[unit]
    }
}
