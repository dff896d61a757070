#include "tables.h"

#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/utilities/ldb_cmd.h>

#include "files.hh"
#include "status.hh"
#include "table_format.hh"

namespace {

rocksdb::Options ReaderOptions() {
  rocksdb::Options options;
  options.env = martlet::GuardedEnv();
  martlet::SetTableFormat(&options);
  return options;
}

}  // namespace

char *martlet_table_check(const char *path, int is_whole) {
  rocksdb::SstFileReader reader{ReaderOptions()};
  const rocksdb::Status status = reader.Open(path);
  return ErrorText(status.ok() && is_whole ? reader.VerifyChecksum() : status);
}

char *martlet_table_forget(const char *directory, void *options, uint64_t number) {
  // `rocksdb_options_t` is a struct of one member, the options (db/c.cc).
  const auto &all = *static_cast<rocksdb::Options *>(options);
  std::vector<std::string> names;
  const rocksdb::Status status = rocksdb::DB::ListColumnFamilies(all, directory, &names);
  if (!status.ok()) return ErrorText(status);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const auto &name : names) families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  // RocksDB does that only as a command of its tool, which is in the library. The options file may
  // be corrupt, and is not needed.
  const std::vector<std::string> words = {std::string("--db=") + directory,
                                          "--try_load_options=false", "unsafe_remove_sst_file",
                                          std::to_string(number)};
  const std::unique_ptr<rocksdb::LDBCommand> command(
      rocksdb::LDBCommand::InitFromCmdLineArgs(words, all, rocksdb::LDBOptions(), &families));
  if (command == nullptr) return strdup("RocksDB has no command to remove an SST file");
  command->Run();
  rocksdb::LDBCommandExecuteResult result = command->GetExecuteState();
  return result.IsFailed() ? strdup(result.ToString().c_str()) : nullptr;
}

struct martlet_table {
  rocksdb::SstFileReader reader{ReaderOptions()};
};

char *martlet_table_open(const char *path, martlet_table_t **table) {
  auto opened = std::make_unique<martlet_table_t>();
  const rocksdb::Status status = opened->reader.Open(path);
  if (status.ok()) *table = opened.release();
  return ErrorText(status);
}

void martlet_table_close(martlet_table_t *table) { delete table; }

char *martlet_table_read(const martlet_table_t *table, const char *start, size_t start_size,
                         void *context,
                         int (*visit)(void *context, const char *key, size_t key_size,
                                      const char *value, size_t value_size)) {
  // Making an iterator changes nothing; RocksDB does not say so.
  auto &reader = const_cast<martlet_table_t *>(table)->reader;
  const std::unique_ptr<rocksdb::Iterator> records(reader.NewIterator(rocksdb::ReadOptions()));
  for (records->Seek({start, start_size}); records->Valid(); records->Next()) {
    const rocksdb::Slice key = records->key();
    const rocksdb::Slice value = records->value();
    if (!visit(context, key.data(), key.size(), value.data(), value.size())) return nullptr;
  }
  return ErrorText(records->status());
}

uint64_t martlet_table_last_sequence(void *database, const char *name) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  // `rocksdb_t` is a struct of one member, the database (db/c.cc).
  (*static_cast<rocksdb::DB **>(database))->GetLiveFilesMetaData(&tables);
  for (const auto &table : tables) {
    if (table.relative_filename == name) return table.largest_seqno;
  }
  return UINT64_MAX;
}
