/// Times in UTC, as in `2026-12-30T14:05:00Z`. They have a colon, which no backup's name has.
public enum BackupTime {
    private static func monthLengths(in year: Int) -> [Int] {
        let isLeap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
        return [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
    }

    /// Since 1970. The seconds and the `Z` are optional.
    public static func seconds(in text: String) -> Int? {
        let shape = String(text.map { "0"..."9" ~= $0 && $0.isASCII ? "0" : $0 })
        guard ["", "Z", ":00", ":00Z"].contains(where: { shape == "0000-00-00T00:00" + $0 }) else {
            return nil
        }
        let fields = text.split { !$0.isNumber }.compactMap { Int($0) } + [0]
        let (year, month, day, months) = (
            fields[0], fields[1], fields[2], monthLengths(in: fields[0])
        )
        guard year >= 1970, 1...12 ~= month, 1...months[month - 1] ~= day, fields[3] < 24,
            fields[4] < 60, fields[5] < 60
        else { return nil }
        let days = ((1970..<year).flatMap(monthLengths) + months[..<(month - 1)]).reduce(day - 1, +)
        return ((days * 24 + fields[3]) * 60 + fields[4]) * 60 + fields[5]
    }
}
