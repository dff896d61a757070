import MartletFollowing
import MartletRDB

func words(_ text: String) -> [[UInt8]] { text.split(separator: " ").map { Array($0.utf8) } }

/// Commands as a primary sends them.
func stream(_ commands: String...) -> [UInt8] {
    commands.map(words).flatMap { words in
        Array("*\(words.count)\r\n".utf8)
            + words.flatMap { Array("$\($0.count)\r\n".utf8) + $0 + "\r\n".utf8 }
    }
}

func translate(
    _ arguments: [[UInt8]], in database: UInt64 = 0, _ selection: KeySelection = KeySelection()
) -> Translation {
    Translation(AOFCommand(database: database, arguments: arguments), arrivalMs: 5000, selection)
}
