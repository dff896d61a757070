import Foundation
import PackagePlugin

/// Compiles the text files in a target's `Dashboard` folder into it, as string literals.
///
/// SwiftPM's own `embedInCode` writes an array literal with one element per byte, which takes long
/// to compile, and its other resource rules need Foundation and files beside the program.
@main struct MartletEmbedPlugin: BuildToolPlugin {
    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let root = context.package.directoryURL
        let script = root.appending(path: "tools/lib/build/MartletEmbedPlugin/embed.sh")
        let output = context.pluginWorkDirectoryURL.appending(path: "EmbeddedFiles.swift")
        let files = try FileManager.default
            .contentsOfDirectory(
                at: target.directoryURL.appending(path: "Dashboard"),
                includingPropertiesForKeys: nil, options: .skipsHiddenFiles
            )
            .filter { ["css", "html", "js", "svg"].contains($0.pathExtension) }
            .sorted { $0.path < $1.path }
        return [
            .buildCommand(
                displayName: "Embed the dashboard", executable: URL(filePath: "/bin/sh"),
                arguments: [script.path, output.path] + files.map(\.path),
                inputFiles: [script] + files, outputFiles: [output])
        ]
    }
}
