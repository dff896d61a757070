internal import MartletEssentials
internal import MartletScriptInterface

/// Runs the bodies of new libraries one at a time, a few milliseconds in each pass. Each waiting
/// one is a client's pending command. Confined to its loop.
final class LibraryLoader {
    typealias Done = (Result<Library, ScriptFailure>) -> Void

    private unowned let desk: ClientDesk
    private var waiting = FIFO<(code: [UInt8], done: Done)>()
    private var running: LibraryLoad?
    private var isScheduled = false

    init(_ desk: ClientDesk) { self.desk = desk }

    func load(_ code: [UInt8], done: @escaping Done) {
        waiting.append((code, done))
        schedule()
    }

    /// A library of the catalog. Its body is not run, so no time limit can fail here.
    func open(_ entry: FunctionCatalog.Entry) throws(ScriptFailure) -> Library {
        do {
            let chunk = try desk.interpreter.chunk(ofLibrary: entry.code)
            let functions = entry.functions.map {
                Library.Function(
                    name: $0.name, description: $0.description, flags: $0.flags, chunk: chunk)
            }
            return Library(name: entry.name, code: entry.code, functions: functions)
        } catch {
            throw ScriptFailure(error.message)
        }
    }

    private func schedule() {
        guard !isScheduled, let (code, done) = waiting.first else { return }
        isScheduled = true
        desk.loop.after(ms: 1) { [weak self] in
            guard let self else { return }
            isScheduled = false
            defer { schedule() }
            let result: Result<Library, ScriptFailure>
            do throws(ScriptFailure) {
                guard let library = try advance(code) else { return }
                result = .success(library)
            } catch {
                result = .failure(error)
            }
            (running, _) = (nil, waiting.popFirst())
            done(result)
        }
    }

    private func advance(_ code: [UInt8]) throws(ScriptFailure) -> Library? {
        try ScriptDesk.checkSize(of: code)
        let options = ScriptOptions(memoryBytesMax: desk.configuration.scriptMemoryBytesMax)
        do {
            if running == nil {
                running = try desk.interpreter.load(library: code, options: options)
            }
            return try running?()
        } catch {
            throw ScriptFailure(error.message)
        }
    }
}
