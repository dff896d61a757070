internal import MartletCommands

/// The value of `notify-keyspace-events`.
struct EventLetters: SettingType {
    let placeholder = "LETTERS"
    let rule = "letters from Ag$lshzxetdnKEm"

    func parse(_ text: String) -> KeyEventClasses? { KeyEventClasses(letters: text) }
    func format(_ value: KeyEventClasses) -> String { value.letters }
}
