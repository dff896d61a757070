import Foundation
import Testing

/// The script that records the commit for `--version`.
@Suite struct CommitTests {
    private static let script = "tools/lib/build/MartletCommitPlugin/record-commit.sh"

    @Test(.enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/git")))
    func `the commit is right in clones, archives and plain copies`() throws {
        let checks = """
            cd "$(mktemp -d)"
            trap 'rm -rf "$PWD"' EXIT
            export HOME=$PWD GIT_CONFIG_NOSYSTEM=1
            git="git -C a -c user.name=a -c user.email=a@b"
            expect() {
                sh "$1/\(Self.script)" "$1" out
                grep -qF "\\"$2\\"" out/Commit.swift || { echo "$1: not $2"; cat out/*; exit 1; }
            }
            mkdir -p a/tools/lib/build/MartletCommitPlugin a/vendored b
            cp "$0/\(Self.script)" a/\(Self.script)
            cp "$0/.gitattributes" a
            expect a unknown
            $git init -q && $git add -A && $git commit -qm one
            commit=$($git rev-parse HEAD | cut -c1-12)
            expect a "$commit"
            touch -d 2001-01-01 out/Commit.swift
            expect a "$commit"
            [ "$(date -r out/Commit.swift +%Y)" = 2001 ]
            git clone -q a clone && expect clone "$commit"
            $git archive HEAD | tar -xC b && expect b "$commit"
            cp -r a/tools a/vendored && expect a/vendored unknown
            echo >>a/.gitattributes && expect a "$commit-dirty"
            MARTLET_COMMIT=given expect a given
            MARTLET_COMMIT='"' expect a unknown
            echo done
            """
        let process = Process()
        let output = Pipe()
        process.executableURL = URL(filePath: "/bin/bash")
        process.arguments = ["-euc", checks, Repository.root.path]
        process.environment = ["PATH": "/usr/bin:/bin"]
        process.standardOutput = output
        try process.run()
        let said = output.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        #expect(String(decoding: said, as: UTF8.self) == "done\n")
    }
}
