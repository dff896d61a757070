#include "table_file.hh"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <utility>

#include "files.h"

namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

struct NoWait {
  bool is_on = false;
  bool was_refused = false;
};

thread_local NoWait nowait;

// Copying and decompressing a larger block takes too long for an event loop.
constexpr size_t kNoWaitBytesMax = 64 << 10;

IOStatus Refuse() {
  nowait.was_refused = true;
  return IOStatus::Busy();
}

// RocksDB opens a table under a lock, for which every other reader of that table waits. Opening
// takes at most this many reads.
constexpr int kOpeningReads = 8;

// The threads that may be waiting for the disk while they hold such a lock.
std::atomic<int> opening_threads{0};

class OpeningScope {
 public:
  explicit OpeningScope(bool is_opening) : count_(is_opening ? 1 : 0) {
    if (count_ > 0) opening_threads += count_;
  }
  ~OpeningScope() {
    if (count_ > 0) opening_threads -= count_;
  }

 private:
  const int count_;
};

IOStatus SystemError(const char *action, const std::string &path) {
  const int error = errno;
  const std::string context = action + path;
  return error == ENOENT ? IOStatus::PathNotFound(context, strerror(error))
                         : IOStatus::IOError(context, strerror(error));
}

class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}
  ~TableFile() override { close(descriptor_); }

  IOStatus Read(uint64_t offset, size_t size, const IOOptions &, Slice *result, char *scratch,
                IODebugContext *) const override {
    *result = Slice(scratch, 0);
    if (nowait.is_on) return ReadFromPageCache(offset, size, result, scratch);
    const OpeningScope scope(reads_.load(std::memory_order_relaxed) < kOpeningReads &&
                             reads_++ < kOpeningReads);
    size_t done = 0;
    while (done < size) {
      const ssize_t count = pread(descriptor_, scratch + done, size - done, offset + done);
      if (count == 0) break;
      if (count < 0 && errno != EINTR) return SystemError("while reading ", path_);
      if (count > 0) done += count;
    }
    *result = Slice(scratch, done);
    return IOStatus::OK();
  }

  // Never fails. Otherwise RocksDB would read ahead itself, and a read would not be one block.
  IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions &, IODebugContext *) override {
    if (!nowait.is_on) readahead(descriptor_, offset, size);
    return IOStatus::OK();
  }

  void Hint(AccessPattern pattern) override {
    if (pattern == kRandom) posix_fadvise(descriptor_, 0, 0, POSIX_FADV_RANDOM);
    if (pattern == kNormal) posix_fadvise(descriptor_, 0, 0, POSIX_FADV_NORMAL);
  }

 private:
  // A blocking read finds out what any other failure means, such as a file system without
  // RWF_NOWAIT.
  IOStatus ReadFromPageCache(uint64_t offset, size_t size, Slice *result, char *scratch) const {
    const iovec buffer{scratch, size};
    if (size > kNoWaitBytesMax ||
        preadv2(descriptor_, &buffer, 1, offset, RWF_NOWAIT) != static_cast<ssize_t>(size)) {
      return Refuse();
    }
    *result = Slice(scratch, size);
    return IOStatus::OK();
  }

  const int descriptor_;
  const std::string path_;
  // Counted only while the table may still be opening.
  mutable std::atomic<int> reads_{0};
};

}  // namespace

IOStatus martlet::OpenTableFile(const std::string &path,
                                std::unique_ptr<rocksdb::FSRandomAccessFile> *file) {
  if (nowait.is_on) return Refuse();
  const OpeningScope scope(true);
  const int descriptor = TEMP_FAILURE_RETRY(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (descriptor < 0) return SystemError("while opening ", path);
  *file = std::make_unique<TableFile>(descriptor, path);
  return IOStatus::OK();
}

bool martlet_nowait_begin(void) {
  nowait.is_on = opening_threads.load(std::memory_order_relaxed) == 0;
  return nowait.is_on;
}

bool martlet_nowait_end(void) { return std::exchange(nowait, NoWait()).was_refused; }
