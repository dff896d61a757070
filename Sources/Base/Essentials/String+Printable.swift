extension String {
    /// The text on one line, with all that could command a terminal, or look like another line, as
    /// escapes: what comes from outside is shown so.
    public var printable: String {
        guard !unicodeScalars.allSatisfy(\.isPrintable) else { return self }
        var out = ""
        for scalar in unicodeScalars {
            if scalar.isPrintable {
                out.unicodeScalars.append(scalar)
            } else {
                out += "\\u{\(String(scalar.value, radix: 16))}"
            }
        }
        return out
    }
}

extension Unicode.Scalar {
    /// Whether it shows itself and nothing else: no control character, no end of a line or a
    /// paragraph, and none that turns or hides what stands beside it.
    var isPrintable: Bool {
        if value < 0x7F { return value >= 0x20 }
        return switch properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator: false
        default: true
        }
    }
}
