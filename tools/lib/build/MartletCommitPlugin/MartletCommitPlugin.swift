import Foundation
import PackagePlugin

/// Records the commit before each build.
///
/// The manifest cannot do this: SwiftPM caches its result, so the commit would go stale.
@main struct MartletCommitPlugin: BuildToolPlugin {
    func createBuildCommands(context: PluginContext, target: any Target) -> [Command] {
        let root = context.package.directoryURL
        let script = root.appending(path: "tools/lib/build/MartletCommitPlugin/record-commit.sh")
        let output = context.pluginWorkDirectoryURL.appending(path: "Generated")
        let environment = ProcessInfo.processInfo.environment.filter {
            ["PATH", "HOME", "MARTLET_COMMIT"].contains($0.key)
        }
        return [
            .prebuildCommand(
                displayName: "Record the commit", executable: URL(filePath: "/bin/sh"),
                arguments: [script.path, root.path, output.path], environment: environment,
                outputFilesDirectory: output)
        ]
    }
}
