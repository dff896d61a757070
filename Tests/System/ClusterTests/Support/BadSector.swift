import Foundation

/// A sector of one file that answers every read with EIO, also after it was written.
final class BadSector {
    private static let source = """
        #define _GNU_SOURCE
        #include <errno.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <string.h>
        #include <sys/syscall.h>
        #include <sys/uio.h>
        #include <unistd.h>

        static int fails(int file, size_t count, off_t offset) {
            const off_t bad = atol(getenv("BAD_OFFSET"));
            if (offset < bad + 512 && bad < offset + (off_t)count) {
                char link[64], path[4096] = {0};
                snprintf(link, sizeof link, "/proc/self/fd/%d", file);
                if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, getenv("BAD_FILE"))) {
                    errno = EIO;
                    return 1;
                }
            }
            return 0;
        }

        ssize_t preadv2(int file, const struct iovec *parts, int count, off_t offset, int flags) {
            if (fails(file, parts[0].iov_len, offset)) return -1;
            return syscall(SYS_preadv2, file, parts, count, offset, 0L, flags);
        }

        ssize_t pread(int file, void *bytes, size_t count, off_t offset) {
            if (fails(file, count, offset)) return -1;
            return syscall(SYS_pread64, file, bytes, count, offset);
        }

        ssize_t pread64(int file, void *bytes, size_t count, off_t offset) {
            return pread(file, bytes, count, offset);
        }
        """

    static var isAvailable: Bool { Run.find("cc") != nil }

    private let folder: TemporaryFolder

    /// At `offset` or in the middle of the file, from the node's next start on.
    init(in file: URL, at offset: Int? = nil, of node: Server) throws {
        let offset = try offset ?? Data(contentsOf: file).count / 2
        folder = try TemporaryFolder()
        let (code, library) = (folder.path("sector.c"), folder.path("sector.so"))
        try Self.source.write(toFile: code, atomically: false, encoding: .utf8)
        let run = try Run("cc", ["-shared", "-fPIC", "-o", library, code])
        guard run.isSuccess else { throw Failure("cc: \(run.errors)") }
        node.place.launcher = [
            "/usr/bin/env", "LD_PRELOAD=\(library)", "BAD_FILE=\(file.lastPathComponent)",
            "BAD_OFFSET=\(offset / 512 * 512)",
        ]
    }
}
