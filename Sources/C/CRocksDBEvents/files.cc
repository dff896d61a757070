#include "files.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <iterator>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include "blocks.h"
#include "files.hh"
#include "table_file.hh"
#include "yield.h"

namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

struct Watch {
  bool is_on = false;
  char *failure = nullptr;
};

thread_local Watch watch;

template <typename Status>
Status Noted(Status status) {
  if (watch.is_on && !status.ok() && watch.failure == nullptr) {
    watch.failure = strdup(status.ToString().c_str());
  }
  return status;
}

// The blocks that read as empty where the disk fails to read them.
class Masks {
 public:
  void Add(const std::string &path, uint64_t offset, size_t size) {
    const std::lock_guard<std::mutex> lock(mutex_);
    blocks_.emplace(path, offset, size);
  }

  bool Contains(const std::string &path, uint64_t offset, size_t size) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return blocks_.count({path, offset, size}) > 0;
  }

  void RemovePrefix(const std::string &prefix) {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto at = blocks_.lower_bound({prefix, 0, 0});
    while (at != blocks_.end() && Slice(std::get<0>(*at)).starts_with(prefix)) {
      at = blocks_.erase(at);
    }
  }

 private:
  std::mutex mutex_;
  std::set<std::tuple<std::string, uint64_t, size_t>> blocks_;
};

// Never freed, like the environments: RocksDB's threads may read while the process exits.
Masks &masks = *new Masks;

// RocksDB joins directory and name with a slash, whether or not the directory ends in one.
std::string Normalized(std::string path) {
  const auto are_slashes = [](char one, char other) { return one == '/' && other == '/'; };
  path.erase(std::unique(path.begin(), path.end(), are_slashes), path.end());
  return path;
}

// A dropped block is all zeros, which says that it has no restart points. Iterators accept that,
// but a point read makes RocksDB 7.8 follow an uninitialised pointer. So RocksDB is shown an empty
// block with one restart point, and a hash index that fills the rest.
//
// Returns false for a dropped block that is too large for a hash index. Restart points cannot fill
// it either: RocksDB would decode the bytes that are left over as an entry, and abort.
bool MakeSafeForPointReads(char *block, size_t size) {
  constexpr size_t kWord = 4, kHashedMin = 11, kHashedMax = 1 << 16;
  if (size < kHashedMin + martlet_block_trailer_size) return true;
  const size_t contents = size - martlet_block_trailer_size;
  const auto is_zero = [](char byte) { return byte == 0; };
  const auto end = std::make_reverse_iterator(block + contents + 1);
  if (!std::all_of(end, std::make_reverse_iterator(block), is_zero)) return true;
  if (!martlet_block_is_sound(block, size)) return true;
  if (contents > kHashedMax) return false;
  const auto store = [block](size_t at, uint32_t value, size_t count) {
    for (size_t index = 0; index < count; ++index) block[at + index] = value >> 8 * index & 0xFF;
  };
  const size_t buckets = contents - 2 * kWord - 2;
  memset(block + kWord, 0xFF, buckets);
  store(kWord + buckets, buckets, 2);
  store(contents - kWord, 1u << 31 | 1, kWord);
  martlet_block_seal(block, size);
  return true;
}

struct PointRead {
  bool is_on = false;
  bool needs_iterator = false;
};

thread_local PointRead point_read;

class GuardedTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  GuardedTable(std::unique_ptr<FSRandomAccessFile> file, const std::string &path, uint64_t size)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(Normalized(path)), size_(size) {}

  IOStatus Read(uint64_t offset, size_t size, const IOOptions &options, Slice *result,
                char *scratch, IODebugContext *context) const override {
    martlet_yield_in_background();
    IOStatus status = target()->Read(offset, size, options, result, scratch, context);
    if (status.IsBusy()) return status;
    // A device may fail once, for instance while a path fails over.
    if (!status.ok()) status = target()->Read(offset, size, options, result, scratch, context);
    if (!status.ok()) {
      if (!masks.Contains(path_, offset, size)) {
        return Noted(BlockError(status.ToString(), offset, size));
      }
      martlet_block_make_empty(scratch, size);
      *result = Slice(scratch, size);
    } else if (size == martlet_footer_size && offset + size >= size_) {
      martlet_block_handle_t metaindex, index;
      if (result->size() != size ||
          !martlet_footer_decode(result->data(), offset, &metaindex, &index)) {
        return Noted(IOStatus::Corruption("invalid footer in " + path_));
      }
    } else if (watch.is_on && !martlet_block_is_sound(result->data(), result->size())) {
      // RocksDB finds the mismatch itself, and tolerates it in a filter.
      Noted(BlockError("checksum mismatch", offset, size)).PermitUncheckedError();
    }
    if (!MakeSafeForPointReads(scratch, result->size()) && point_read.is_on) {
      point_read.needs_iterator = true;
      return IOStatus::Busy();
    }
    return IOStatus::OK();
  }

 private:
  // Ends like RocksDB's own message, which `BlockPlace` parses.
  IOStatus BlockError(const std::string &cause, uint64_t offset, size_t size) const {
    const size_t contents = size - std::min<size_t>(size, martlet_block_trailer_size);
    return IOStatus::Corruption("unreadable block (" + cause + ") in " + path_ + " offset " +
                                std::to_string(offset) + " size " + std::to_string(contents));
  }

  const std::string path_;
  const uint64_t size_;
};

// The checksum in the header of a log fragment: CRC-32C, masked.
uint32_t LogChecksum(const uint8_t *bytes, size_t size) {
  static const auto table = [] {
    std::array<uint32_t, 256> all{};
    for (uint32_t index = 0; index < all.size(); ++index) {
      uint32_t crc = index;
      for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ (crc & 1 ? 0x82F63B78 : 0);
      all[index] = crc;
    }
    return all;
  }();
  uint32_t crc = ~0u;
  for (size_t index = 0; index < size; ++index) crc = crc >> 8 ^ table[(crc ^ bytes[index]) & 0xFF];
  return (~crc >> 15 | ~crc << 17) + 0xA282EAD8;
}

// A write-ahead log in which unreadable pages are zeros.
//
// The log consists of blocks, and a record that does not fit is cut into fragments, each with a
// header: checksum (4 bytes), size (2), type (1). When RocksDB 7.8 skips a record of which it has
// read the first fragment, it keeps that in a running hash, and gives up on the whole log at the
// next fragmented record. So the first fragment of such a record is hidden as well.
class LenientLog final : public rocksdb::FSSequentialFile {
 public:
  LenientLog(std::unique_ptr<rocksdb::FSRandomAccessFile> file, uint64_t size)
      : file_(std::move(file)), size_(size) {}

  IOStatus Read(size_t size, const IOOptions &options, Slice *result, char *scratch,
                IODebugContext *) override {
    size = std::min<uint64_t>(size, size_ - offset_);
    auto *bytes = reinterpret_cast<uint8_t *>(scratch);
    ReadPages(offset_, size, options, bytes);
    if (size == kBlock && offset_ % kBlock == 0) HideBrokenRecord(options, bytes);
    offset_ += size;
    *result = Slice(scratch, size);
    return IOStatus::OK();
  }

  IOStatus Skip(uint64_t size) override {
    offset_ += std::min(size, size_ - offset_);
    return IOStatus::OK();
  }

 private:
  static constexpr size_t kPage = 4096;
  static constexpr size_t kBlock = 32768;
  static constexpr size_t kHeader = 7;
  enum FragmentType : uint8_t { kFirst = 2, kMiddle = 3, kLast = 4 };

  static size_t SizeOf(const uint8_t *header) { return header[4] | header[5] << 8; }

  void ReadPages(uint64_t offset, size_t size, const IOOptions &options, uint8_t *bytes) const {
    for (size_t done = 0; done < size; done += kPage) {
      const size_t count = std::min(kPage, size - done);
      Slice page;
      const IOStatus status = file_->Read(offset + done, count, options, &page,
                                          reinterpret_cast<char *>(bytes + done), nullptr);
      if (!status.ok() || page.size() != count) memset(bytes + done, 0, count);
    }
  }

  // A header of zeros makes RocksDB skip the rest of the block, which is just this fragment.
  void HideBrokenRecord(const IOOptions &options, uint8_t *block) const {
    for (size_t at = 0; at + kHeader <= kBlock; at += kHeader + SizeOf(block + at)) {
      if (block[at + 6] != kFirst) continue;
      if (!IsCompleted(offset_ + kBlock, options)) memset(block + at, 0, kHeader);
      return;
    }
  }

  // Whether the rest of a record follows intact from this block on.
  bool IsCompleted(uint64_t offset, const IOOptions &options) const {
    std::vector<uint8_t> block(kBlock);
    for (; offset + kHeader <= size_; offset += kBlock) {
      const size_t size = std::min<uint64_t>(kBlock, size_ - offset);
      ReadPages(offset, size, options, block.data());
      const size_t length = SizeOf(block.data());
      uint32_t stored = 0;
      for (int index = 3; index >= 0; --index) stored = stored << 8 | block[index];
      if (kHeader + length > size || stored != LogChecksum(&block[6], length + 1)) return false;
      if (block[6] != kMiddle) return block[6] == kLast;
    }
    return false;
  }

  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  const uint64_t size_;
  uint64_t offset_ = 0;
};

class GuardedFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit GuardedFiles(bool is_lenient)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), is_lenient_(is_lenient) {}

  const char *Name() const override { return "martlet.GuardedFiles"; }

  IOStatus NewRandomAccessFile(const std::string &path, const rocksdb::FileOptions &options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile> *file,
                               IODebugContext *context) override {
    if (!Slice(path).ends_with(".sst")) {
      return target()->NewRandomAccessFile(path, options, file, context);
    }
    uint64_t size = 0;
    const IOStatus status = Open(path, options, file, &size);
    if (status.ok()) *file = std::make_unique<GuardedTable>(std::move(*file), path, size);
    // Other errors, such as a lack of descriptors, say nothing about the file.
    const bool is_lost = !status.ok() && (status.IsPathNotFound() ||
                                          Slice(status.ToString()).ends_with(strerror(EIO)));
    return Noted(is_lost ? IOStatus::Corruption(status.ToString()) : status);
  }

  IOStatus NewSequentialFile(const std::string &path, const rocksdb::FileOptions &options,
                             std::unique_ptr<rocksdb::FSSequentialFile> *file,
                             IODebugContext *context) override {
    if (!is_lenient_ || !Slice(path).ends_with(".log")) {
      return target()->NewSequentialFile(path, options, file, context);
    }
    std::unique_ptr<rocksdb::FSRandomAccessFile> opened;
    uint64_t size = 0;
    const IOStatus status = Open(path, options, &opened, &size);
    if (status.ok()) *file = std::make_unique<LenientLog>(std::move(opened), size);
    return status;
  }

  IOStatus DeleteFile(const std::string &path, const IOOptions &options,
                      IODebugContext *context) override {
    masks.RemovePrefix(Normalized(path));
    return target()->DeleteFile(path, options, context);
  }

 private:
  IOStatus Open(const std::string &path, const rocksdb::FileOptions &options,
                std::unique_ptr<rocksdb::FSRandomAccessFile> *file, uint64_t *size) {
    const IOStatus status = martlet::OpenTableFile(path, file);
    return status.ok() ? target()->GetFileSize(path, options.io_options, size, nullptr) : status;
  }

  const bool is_lenient_;
};

rocksdb::Env *MakeEnv(bool is_lenient) {
  return rocksdb::NewCompositeEnv(std::make_shared<GuardedFiles>(is_lenient)).release();
}

rocksdb::Env *LenientEnv() {
  static rocksdb::Env *const env = MakeEnv(true);
  return env;
}

}  // namespace

rocksdb::Env *martlet::GuardedEnv() {
  static rocksdb::Env *const env = MakeEnv(false);
  return env;
}

std::unique_ptr<rocksdb::FSRandomAccessFile> martlet::Guarded(
    std::unique_ptr<rocksdb::FSRandomAccessFile> file, const std::string &path, uint64_t size) {
  return std::make_unique<GuardedTable>(std::move(file), path, size);
}

rocksdb::Status martlet::WatchOpening(const std::function<rocksdb::Status()> &open) {
  const bool was_on = std::exchange(watch.is_on, false);
  const rocksdb::Status status = open();
  watch.is_on = was_on;
  if (status.IsCorruption()) Noted(status);
  return status;
}

void martlet_options_guard_files(void *options, int is_lenient) {
  // `rocksdb_options_t` is a struct of one member, the options (db/c.cc).
  static_cast<rocksdb::Options *>(options)->env = is_lenient ? LenientEnv() : martlet::GuardedEnv();
}

void martlet_point_read_begin(void) { point_read.is_on = true; }

bool martlet_point_read_end(void) { return std::exchange(point_read, PointRead()).needs_iterator; }

void martlet_watch_begin(void) { watch.is_on = true; }

char *martlet_watch_end(void) {
  watch.is_on = false;
  return std::exchange(watch.failure, nullptr);
}

void martlet_files_mask_block(const char *path, uint64_t offset, size_t size) {
  masks.Add(Normalized(path), offset, size);
}

void martlet_files_forget_masks(const char *directory) {
  masks.RemovePrefix(Normalized(std::string(directory) + "/"));
}
