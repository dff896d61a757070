#include "snapshots.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include "files.h"
#include "files.hh"
#include "status.hh"
#include "table_format.hh"
#include "versions.h"

namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

// No directory can have this path, so nothing that `SuppliedFiles` passes on touches a real file.
const char kDirectory[] = "/dev/null/backup";
// Each open table keeps its index in memory.
constexpr int kOpenFilesMax = 64;

// `rocksdb_t` is a struct of one member, the database (db/c.cc).
rocksdb::DB *Unwrapped(void *database) { return *static_cast<rocksdb::DB **>(database); }

struct Supplier {
  void *context;
  bool (*read)(void *context, const char *name, uint64_t offset, size_t size, void *bytes);
};

class SuppliedFile final : public rocksdb::FSRandomAccessFile {
 public:
  SuppliedFile(Supplier supplier, std::string name, uint64_t size)
      : supplier_(supplier), name_(std::move(name)), size_(size) {}

  IOStatus Read(uint64_t offset, size_t size, const IOOptions &, Slice *result, char *scratch,
                IODebugContext *) const override {
    size = std::min<uint64_t>(size, size_ - std::min(offset, size_));
    const bool is_read = supplier_.read(supplier_.context, name_.c_str(), offset, size, scratch);
    *result = Slice(scratch, is_read ? size : 0);
    return is_read ? IOStatus::OK() : IOStatus::IOError(name_);
  }

  // Otherwise RocksDB reads ahead by itself, and `martlet_watch_begin` needs single blocks.
  IOStatus Prefetch(uint64_t, size_t, const IOOptions &, IODebugContext *) override {
    return IOStatus::OK();
  }

 private:
  const Supplier supplier_;
  const std::string name_;
  const uint64_t size_;
};

class SuppliedLog final : public rocksdb::FSSequentialFile {
 public:
  explicit SuppliedLog(std::unique_ptr<rocksdb::FSRandomAccessFile> file)
      : file_(std::move(file)) {}

  IOStatus Read(size_t size, const IOOptions &options, Slice *result, char *scratch,
                IODebugContext *context) override {
    const IOStatus status = file_->Read(offset_, size, options, result, scratch, context);
    offset_ += result->size();
    return status;
  }

  IOStatus Skip(uint64_t size) override {
    offset_ += size;
    return IOStatus::OK();
  }

 private:
  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  uint64_t offset_ = 0;
};

class SuppliedFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit SuppliedFiles(Supplier supplier)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), supplier_(supplier) {}

  const char *Name() const override { return "martlet.SuppliedFiles"; }

  void Add(const std::string &name, uint64_t size) { sizes_[name] = size; }

  IOStatus NewRandomAccessFile(const std::string &path, const rocksdb::FileOptions &,
                               std::unique_ptr<rocksdb::FSRandomAccessFile> *file,
                               IODebugContext *) override {
    const auto found = sizes_.find(NameOf(path));
    if (found == sizes_.end()) return IOStatus::PathNotFound(NameOf(path));
    const auto &[name, size] = *found;
    *file = std::make_unique<SuppliedFile>(supplier_, name, size);
    if (Slice(name).ends_with(".sst")) *file = martlet::Guarded(std::move(*file), name, size);
    return IOStatus::OK();
  }

  IOStatus NewSequentialFile(const std::string &path, const rocksdb::FileOptions &options,
                             std::unique_ptr<rocksdb::FSSequentialFile> *file,
                             IODebugContext *context) override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> opened;
    const IOStatus status = NewRandomAccessFile(path, options, &opened, context);
    if (status.ok()) *file = std::make_unique<SuppliedLog>(std::move(opened));
    return status;
  }

  IOStatus FileExists(const std::string &path, const IOOptions &, IODebugContext *) override {
    return sizes_.count(NameOf(path)) > 0 ? IOStatus::OK() : IOStatus::NotFound();
  }

  IOStatus GetFileSize(const std::string &path, const IOOptions &, uint64_t *size,
                       IODebugContext *) override {
    const auto found = sizes_.find(NameOf(path));
    if (found == sizes_.end()) return IOStatus::PathNotFound(NameOf(path));
    *size = found->second;
    return IOStatus::OK();
  }

  IOStatus GetChildren(const std::string &, const IOOptions &, std::vector<std::string> *names,
                       IODebugContext *) override {
    names->clear();
    for (const auto &file : sizes_) names->push_back(file.first);
    return IOStatus::OK();
  }

 private:
  static std::string NameOf(const std::string &path) { return path.substr(path.rfind('/') + 1); }

  const Supplier supplier_;
  std::map<std::string, uint64_t> sizes_;
};

}  // namespace

char *martlet_files_pin(void *database, void *context,
                        void (*visit)(void *, const char *, uint64_t, const char *)) {
  rocksdb::Status status = Unwrapped(database)->DisableFileDeletions();
  if (!status.ok()) return ErrorText(status);
  rocksdb::LiveFilesStorageInfoOptions options;
  options.wal_size_for_flush = UINT64_MAX;
  std::vector<rocksdb::LiveFileStorageInfo> files;
  // This waits for running purges, as the backup engine does. Before 10.9, a purge that finds
  // nothing to delete does not wake the waiter (facebook/rocksdb#14069). Flushes, compactions,
  // error recovery and `EnableFileDeletions` wake it afterwards anyway. So does releasing an
  // iterator, because `avoid_unnecessary_blocking_io` hands that to a background job. `DeleteFile`,
  // `DeleteFilesInRanges`, `CompactFiles` and dropping a column family do not: never use them.
  status = Unwrapped(database)->GetLiveFilesStorageInfo(options, &files);
  if (!status.ok()) martlet_files_unpin(database);
  for (const auto &file : files) {
    visit(context, file.relative_filename.c_str(), file.size, file.replacement_contents.c_str());
  }
  return ErrorText(status);
}

void martlet_files_unpin(void *database) { martlet_enable_file_deletions(database); }

// Each member needs those before it.
struct martlet_reader_t {
  std::shared_ptr<SuppliedFiles> files;
  std::unique_ptr<rocksdb::Env> env;
  std::unique_ptr<rocksdb::DB> database;
  std::map<std::string, std::unique_ptr<rocksdb::ColumnFamilyHandle>> families;
  std::map<std::string, std::unique_ptr<rocksdb::Iterator>> iterators;
};

martlet_reader_t *martlet_reader_create(
    void *context, bool (*read)(void *, const char *, uint64_t, size_t, void *)) {
  auto *reader = new martlet_reader_t;
  reader->files = std::make_shared<SuppliedFiles>(Supplier{context, read});
  reader->env = rocksdb::NewCompositeEnv(reader->files);
  return reader;
}

void martlet_reader_add_file(martlet_reader_t *reader, const char *name, uint64_t size) {
  reader->files->Add(name, size);
}

char *martlet_reader_open(martlet_reader_t *reader) {
  rocksdb::DBOptions options;
  options.env = reader->env.get();
  options.max_open_files = kOpenFilesMax;
  options.max_file_opening_threads = 1;
  options.table_cache_numshardbits = 0;
  options.skip_stats_update_on_db_open = true;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  std::vector<std::string> names;
  rocksdb::Status status = rocksdb::DB::ListColumnFamilies(options, kDirectory, &names);
  if (!status.ok()) return ErrorText(status);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  rocksdb::ColumnFamilyOptions shared;
  martlet::SetTableFormat(&shared);
  for (const auto &name : names) families.emplace_back(name, shared);
  std::vector<rocksdb::ColumnFamilyHandle *> handles;
  rocksdb::DB *opened = nullptr;
  status = rocksdb::DB::OpenForReadOnly(options, kDirectory, families, &handles, &opened);
  reader->database.reset(opened);
  for (auto *handle : handles) reader->families[handle->GetName()].reset(handle);
  return ErrorText(status);
}

void martlet_reader_destroy(martlet_reader_t *reader) { delete reader; }

char *martlet_reader_scan(martlet_reader_t *reader, const char *family, const void *start,
                          size_t start_size, void *context,
                          bool (*visit)(void *, const void *, size_t, const void *, size_t)) {
  const auto handle = reader->families.find(family);
  if (handle == reader->families.end()) return nullptr;
  auto &records = reader->iterators[family];
  martlet_watch_begin();
  if (!records) records.reset(reader->database->NewIterator({}, handle->second.get()));
  records->Seek(Slice(static_cast<const char *>(start), start_size));
  char *failure = nullptr;
  // After a failure that the iterator has lost, it may show records that were overwritten.
  while (!(failure = martlet_watch_end()) && records->Valid()) {
    const Slice key = records->key(), value = records->value();
    if (!visit(context, key.data(), key.size(), value.data(), value.size())) break;
    martlet_watch_begin();
    records->Next();
  }
  if (!failure) failure = ErrorText(records->status());
  if (failure) records.reset();
  return failure;
}
