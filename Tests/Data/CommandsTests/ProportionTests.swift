import Foundation
import MartletEssentials
import MartletRESP
import Testing

@testable import MartletCommands

/// Each command on keys, with data and arguments of two sizes ten times apart. Its cost for each
/// byte of arguments, data and reply must stay about the same.
///
/// `MARTLET_DIFFERENTIAL_ROUNDS` runs more seeds, and also compares CPU time.
@Suite struct ProportionTests {
    @Test func `every command on keys has a template`() {
        let covered = Set(CommandTemplate.all.map { $0.words[0].lowercased() })
        for spec in CommandTable.all where !spec.keys.isEmpty && !covered.contains(spec.name) {
            let words = [spec.name] + repeatElement("1", count: abs(spec.arity) - 1)
            if case .session = Invocation.interpret(arguments: words.map { Array($0.utf8) }) {
                continue
            }
            #expect(spec.group == .martlet, "\(spec.name) has none")
        }
    }

    @Test func `no arguments multiply each other`() throws {
        guard Work.isCounted else {
            if let output = try Work.failure(ofTest: "no arguments multiply") {
                Issue.record("\(output)")
            }
            return
        }
        let environment = ProcessInfo.processInfo.environment
        let rounds = environment["MARTLET_DIFFERENTIAL_ROUNDS"].flatMap { UInt64($0) }
        let first = environment["MARTLET_FUZZ_SEED"].flatMap { UInt64($0) } ?? 0
        let (small, large) = (Fixture(size: 40), Fixture(size: 400))

        for template in CommandTemplate.all {
            var tried: Set<[String]> = []
            for seed in first..<first + (rounds ?? 4) {
                guard tried.insert(template.expanded(size: 2, seed: seed)).inserted else {
                    continue
                }
                let runs = rounds == nil ? 1 : 3
                let (few, many) = (
                    small.cost(of: template, seed, runs), large.cost(of: template, seed, runs)
                )
                let ratios = zip(many, few).map { $0 / $1 }.prefix(rounds == nil ? 2 : 3)
                #expect(
                    ratios.allSatisfy { $0 < 3 },
                    "\(template.expanded(size: 2, seed: seed).map { $0.prefix(20) }), seed \(seed): \(ratios)"
                )
            }
        }
    }
}

/// What a thread allocates, which does not depend on the machine's load.
private enum Work {
    private static let source = """
        #include <stddef.h>
        void *__libc_malloc(size_t);
        static __thread long counts[2] __attribute__((tls_model("initial-exec")));
        long martlet_allocated(long which) { return counts[which]; }
        void *malloc(size_t size) { return ++counts[0], counts[1] += size, __libc_malloc(size); }
        """
    private static let allocated = unsafe dlsym(nil, "martlet_allocated").map {
        unsafe unsafeBitCast($0, to: (@convention(c) (Int) -> Int).self)
    }

    static var isCounted: Bool { allocated != nil }

    /// Runs a test in a process that counts. Returns its output if it fails.
    static func failure(ofTest name: String) throws -> String? {
        let script = """
            library=$(mktemp) && trap 'rm "$library"' EXIT &&
            echo "$0" | clang -shared -fPIC -x c -o "$library" - &&
            LD_PRELOAD=$library "$1" --testing-library swift-testing --filter "$2" 2>&1
            """
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(filePath: "/bin/sh")
        process.arguments = ["-c", script, source, CommandLine.arguments[0], name]
        process.standardOutput = output
        try process.run()
        let text = String(
            decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        return process.terminationStatus == 0 && text.contains("with 1 test") ? nil : text
    }

    /// Allocations, their bytes, and nanoseconds of CPU time.
    static var totals: [Int] {
        var time = timespec()
        unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return [allocated?(0) ?? 0, allocated?(1) ?? 0, time.tv_sec * 1_000_000_000 + time.tv_nsec]
    }
}

/// A key of each type with `size` short elements and a long one, and `size` short keys of some.
private struct Fixture {
    private let size: Int
    private var store = ModelStore(nowMs: 1_000)

    init(size: Int) {
        self.size = size
        (store.valueSizeMax, store.collectionSizeMax) = (16 << 20, 1 << 30)
        (store.plainStringSizeMax, store.replySizeMax) = (1 << 10, 1_000 * size)
        let long = String(repeating: "a", count: 100 * size)
        let members = (0..<size).map { "\"e\($0)\":\($0)" }.joined(separator: ",")
        var lines = [
            "SET s \(long)", "APPEND p \(long)", "SET n 1", "SADD t \(long)", "RPUSH l \(long)",
            "HSET h \(long) 1 e0 \(long)", "ZADD z 0 \(long)", "GEOADD g 0 0 \(long)",
            "XADD x 0-1 f \(long)", "XGROUP CREATE x g 0",
            "JSON.SET j $ {\"s\":\"\(long)\",\"b\":true,\"o\":{\(members)},\"a\":[]}",
        ]
        for index in 1...size {
            lines += [
                "SADD t e\(index)", "RPUSH l e\(index)", "HSET h e\(index) 1", "PFADD y e\(index)",
                "ZADD z \(index) e\(index)", "GEOADD g 0.\(index) 0 e\(index)",
                "XADD x \(index)-1 f v", "XGROUP CREATECONSUMER x g c\(index)",
                "JSON.ARRAPPEND j $.a \(index)", "SADD t\(index) e\(index)",
                "ZADD z\(index) 1 e\(index)", "SET s\(index) v",
            ]
        }
        for line in lines + ["XREADGROUP GROUP g c STREAMS x >"] {
            #expect(!store.run(line: line).isError, "\(line.prefix(30))")
        }
    }

    /// The least `Work.totals` of some runs, for each byte that is involved.
    func cost(of template: CommandTemplate, _ seed: UInt64, _ runs: Int) -> [Double] {
        let words = template.expanded(size: size, seed: seed).map { Array($0.utf8) }
        var (least, replySize) = ([Int.max, .max, .max], 0)
        for _ in 0..<runs {
            var store = store
            // This copies the table of keys.
            store.run(line: "SET n 1")
            let before = Work.totals
            let reply = store.run(words)
            least = zip(least, zip(Work.totals, before).map(-)).map(min)
            replySize = reply.memorySize
            let error = reply.errorLine?.text ?? ""
            #expect(
                !["syntax", "wrong number", "WRONGTYPE", "unknown"].contains(where: error.contains),
                "\(template.words): \(error)")
        }
        #expect(least[0] > 0, "nothing is counted")
        let involved = words.reduce(200 * size + replySize) { $0 + $1.count + 32 }
        return least.map { Double($0) / Double(involved) }
    }
}
