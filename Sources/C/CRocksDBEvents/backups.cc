#include "backups.h"

#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/utilities/backup_engine.h>

#include "status.hh"

struct martlet_backups_t {
  // One of them.
  std::unique_ptr<rocksdb::BackupEngine> writer;
  std::unique_ptr<rocksdb::BackupEngineReadOnly> reader;
  std::vector<rocksdb::BackupInfo> all;

  const rocksdb::BackupEngineReadOnlyBase &engine() const {
    if (writer) return *writer;
    return *reader;
  }

  void Look() {
    all.clear();
    engine().GetBackupInfo(&all);
  }
};

namespace {

constexpr uint64_t kStepBytes = 64 << 10;

}  // namespace

char *martlet_backups_open(const char *directory, int is_writer, martlet_backups_t **backups) {
  rocksdb::BackupEngineOptions options(directory);
  options.callback_trigger_interval_size = kStepBytes;
  auto opened = std::make_unique<martlet_backups_t>();
  rocksdb::Status status;
  if (is_writer) {
    rocksdb::BackupEngine *engine = nullptr;
    status = rocksdb::BackupEngine::Open(options, rocksdb::Env::Default(), &engine);
    opened->writer.reset(engine);
  } else {
    rocksdb::BackupEngineReadOnly *engine = nullptr;
    status = rocksdb::BackupEngineReadOnly::Open(options, rocksdb::Env::Default(), &engine);
    opened->reader.reset(engine);
  }
  if (!status.ok()) return ErrorText(status);
  opened->Look();
  *backups = opened.release();
  return nullptr;
}

void martlet_backups_close(martlet_backups_t *backups) { delete backups; }

size_t martlet_backups_count(const martlet_backups_t *backups) { return backups->all.size(); }

martlet_backup_t martlet_backups_get(const martlet_backups_t *backups, size_t index) {
  const rocksdb::BackupInfo &info = backups->all[index];
  return {info.backup_id, info.number_files, info.size, info.timestamp, info.app_metadata.c_str()};
}

char *martlet_backups_damage(const martlet_backups_t *backups, uint32_t number) {
  rocksdb::BackupInfo info;
  return ErrorText(backups->engine().GetBackupInfo(number, &info));
}

char *martlet_backups_add(martlet_backups_t *backups, void *database, const char *note,
                          void *context, int (*go_on)(void *context, uint64_t bytes)) {
  rocksdb::BackupEngine *engine = backups->writer.get();
  rocksdb::CreateBackupOptions options;
  // Short logs to copy, and to read anew after a restoration.
  options.flush_before_backup = true;
  options.progress_callback = [=] {
    if (!go_on(context, kStepBytes)) engine->StopBackup();
  };
  // `rocksdb_t` is a struct of one member, the database (db/c.cc).
  rocksdb::DB *own = *static_cast<rocksdb::DB **>(database);
  const rocksdb::Status status = engine->CreateNewBackupWithMetadata(options, own, note);
  if (!status.ok()) {
    // What was copied by then takes space for nothing.
    engine->GarbageCollect().PermitUncheckedError();
  }
  backups->Look();
  return ErrorText(status);
}

char *martlet_backups_remove(martlet_backups_t *backups, uint32_t number) {
  rocksdb::Status status = backups->writer->DeleteBackup(number);
  // Files without a meta file are garbage to RocksDB.
  if (status.IsNotFound()) status = backups->writer->GarbageCollect();
  backups->Look();
  return ErrorText(status);
}

char *martlet_backups_check(martlet_backups_t *backups, uint32_t number) {
  return ErrorText(backups->engine().VerifyBackup(number, /*verify_with_checksum=*/true));
}

char *martlet_backups_files(const martlet_backups_t *backups, uint32_t number, void *context,
                            void (*visit)(void *context, const char *path)) {
  rocksdb::BackupInfo info;
  const rocksdb::Status status =
      backups->engine().GetBackupInfo(number, &info, /*include_file_details=*/true);
  for (const auto &file : info.file_details) visit(context, file.relative_filename.c_str());
  return ErrorText(status);
}

char *martlet_backups_restore(martlet_backups_t *backups, uint32_t number, const char *directory) {
  return ErrorText(backups->engine().RestoreDBFromBackup(rocksdb::RestoreOptions(), number,
                                                         directory, directory));
}
