internal import MartletEssentials

/// Identifies the source that a program was built from.
public enum Build {
    /// Twelve hexadecimal digits, followed by `-dirty` if tracked files had uncommitted changes;
    /// `unknown` for a source tree without git metadata.
    ///
    /// It is never inlined, so a new commit recompiles this module only.
    public static var commit: String {
        @inline(never) @_semantics("optimize.no.crossmodule") get { recordedCommit }
    }

    /// What `--version` prints.
    public static func versionLine(of program: String) -> String {
        "\(program) \(Release.version) (commit \(commit))\n"
    }
}
