/// The payload of `FUNCTION DUMP` and `FUNCTION RESTORE`. Redis defines the format:
///
///     for each library: 245 (1), its code as a string of an RDB file
///     the footer of a `DumpPayload`
public enum FunctionPayload {
    public static func encode(_ libraries: [[UInt8]]) -> [UInt8] {
        var bytes: [UInt8] = []
        for code in libraries {
            bytes.append(Opcode.function.rawValue)
            bytes.appendRDB(string: code)
        }
        DumpPayload.appendFooter(.redis7, to: &bytes)
        return bytes
    }

    /// Returns the code of each library.
    ///
    /// - Parameter sizeMax: for all of them together.
    public static func decode(_ payload: [UInt8], sizeMax: Int, countMax: Int) throws(DumpPayload
        .Failure)
        -> [[UInt8]]
    {
        var input = try DumpPayload.contents(of: payload).input
        var (libraries, left) = ([[UInt8]](), sizeMax)
        while let type = try? input.readByte() {
            guard type == Opcode.function.rawValue else { throw .badFormat }
            let code: [UInt8]?
            do {
                code = try input.readString(sizeMax: left)
            } catch {
                throw .badFormat
            }
            guard let code, libraries.count < countMax else { throw .tooLarge }
            guard !code.isEmpty else { throw .badFormat }
            left -= code.count
            libraries.append(code)
        }
        return libraries
    }
}
