import Foundation
import Testing

@testable import MartletSettings

/// A temporary directory of configuration files. `@` in arguments, variables and messages stands
/// for its path.
final class Folder {
    private let root = NSTemporaryDirectory() + "martlet-settings-" + UUID().uuidString

    init(_ files: [String: String] = [:]) throws {
        try FileManager.default.createDirectory(
            atPath: root + "/conf.d", withIntermediateDirectories: true)
        for (name, text) in files { try write(name, Array(expanded(text).utf8)) }
    }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private func expanded(_ text: String) -> String { text.replacing("@/", with: root + "/") }

    func write(_ name: String, _ bytes: [UInt8], mode: Int = 0o600) throws {
        try #require(
            FileManager.default.createFile(
                atPath: "\(root)/\(name)", contents: Data(bytes),
                attributes: [.posixPermissions: mode]))
    }

    func text(_ name: String) throws -> String {
        try String(contentsOfFile: "\(root)/\(name)", encoding: .utf8).replacing(root, with: "@")
    }

    func start(
        _ arguments: [String] = [], _ environment: [String: String] = [:]
    ) throws -> ConfigurationStore {
        let invocation = try ServerInvocation.parse(
            arguments.map(expanded), environment: environment.mapValues(expanded))
        guard case .serve(let store) = invocation else { throw ConfigurationError.noFile }
        return store
    }

    func complaint(_ arguments: [String] = [], _ environment: [String: String] = [:]) -> String? {
        do {
            _ = try start(arguments, environment)
            return nil
        } catch {
            return "\(error)".replacing(root, with: "@")
        }
    }
}

extension ConfigurationStore {
    subscript(name: String) -> String? { self.get([name]).first?.value }
}
