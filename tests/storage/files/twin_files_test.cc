// Two copies of RocksDB's files: whatever happens to one of them, the database is whole, and it is
// said what was mended.
#include "storage/files/twin_files.h"

#include <doctest/doctest.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <map>

#include "tests/integration/support/temp_dir.h"
#include "tests/storage/files/support/damage.h"

namespace andyx::files::twin_files_test {

using namespace andyx::files::test;
using namespace andyx::test;

namespace {

constexpr int kRows = 3'000;

std::string row(int number) { return std::to_string(number) + std::string(300, 'r'); }

// A RocksDB in `FOLDER/db` with its copies in `FOLDER/copy/db`.
class Database {
 public:
  explicit Database(const std::string& folder,
                    std::shared_ptr<rocksdb::FileSystem> fs = rocksdb::FileSystem::Default())
      : files_(std::make_shared<TwinFiles>(
            std::move(fs),
            TwinPlace{.directory = folder + "/db", .copy = folder + "/copy/db", .wal = true})),
        env_(rocksdb::NewCompositeEnv(files_)),
        path_(folder + "/db") {}
  ~Database() {
    if (db_) CHECK(db_->Close().ok());
  }

  Result<Mended> heal() { return files_->heal(); }
  rocksdb::Status open() {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.env = env_.get();
    options.allow_fallocate = false;
    options.disable_auto_compactions = true;
    rocksdb::DB* db = nullptr;
    auto status = rocksdb::DB::Open(options, path_, &db);
    db_.reset(db);
    return status;
  }
  rocksdb::DB& db() { return *db_; }
  TwinFiles& files() { return *files_; }

  void put(int first, int last) {
    rocksdb::WriteOptions synced;
    synced.sync = true;
    for (int i = first; i < last; ++i) {
      REQUIRE(db_->Put(i % 100 == 0 ? synced : rocksdb::WriteOptions(), std::to_string(i), row(i))
                  .ok());
    }
  }
  int rows() {
    int found = 0;
    for (int i = 0; i < kRows; ++i) {
      std::string value;
      const auto status = db_->Get(rocksdb::ReadOptions(), std::to_string(i), &value);
      found += status.ok() && value == row(i);
    }
    return found;
  }

 private:
  const std::shared_ptr<TwinFiles> files_;
  const std::unique_ptr<rocksdb::Env> env_;
  const std::string path_;
  std::unique_ptr<rocksdb::DB> db_;
};

// With tables and a WAL, as kill -9 leaves it.
class Killed {
 public:
  Killed() {
    Database database(source_.path());
    REQUIRE(database.heal());
    REQUIRE(database.open().ok());
    database.put(0, kRows / 2);
    REQUIRE(database.db().Flush(rocksdb::FlushOptions()).ok());
    database.put(kRows / 2, kRows);
    copy_folder(source_.path(), folder_.path());
  }

  std::string fresh() const {
    copy_folder(folder_.path(), work());
    return work();
  }
  std::string work() const { return work_.path(); }

 private:
  TempDir source_, folder_, work_;
};

// Opens with all rows; what was mended.
Mended open_whole(const std::string& folder) {
  Database database(folder);
  auto mended = database.heal();
  if (!mended) FAIL(mended.error().message);
  const auto opened = database.open();
  INFO(opened.ToString());
  REQUIRE(opened.ok());
  CHECK(database.rows() == kRows);
  return *mended;
}

bool names(const Mended& mended, const std::string& path) {
  return std::ranges::any_of(mended,
                             [&](const std::string& line) { return line.starts_with(path + " "); });
}

}  // namespace

TEST_CASE("an undamaged database has equal copies, and nothing to mend") {
  const Killed killed;
  const std::string folder = killed.fresh();
  for (const std::string& path : files_in(folder + "/copy/db")) {
    if (path.ends_with(".sum")) continue;
    CHECK(read_file(path) == read_file(folder + "/db/" + name_of(path)));
  }
  CHECK(files_in(folder + "/copy/db").size() >= 5);  // a table and its checksum, and the rest
  CHECK(open_whole(folder).empty());
  CHECK(open_whole(folder).empty());
}

TEST_CASE("whatever happens to one file in either copy is mended, and said") {
  const Killed killed;
  std::map<std::string, int> kinds;
  for (const std::string directory : {"/db", "/copy/db"}) {
    for (const std::string& original : files_in(killed.fresh() + "/copy/db")) {
      const std::string name = name_of(original);
      for (const Damage damage : kDamages) {
        CAPTURE(directory);
        CAPTURE(name);
        CAPTURE(static_cast<int>(damage));
        const std::string path = killed.fresh() + directory + "/" + name;
        if (!std::filesystem::exists(path)) continue;  // a checksum, which has no copy
        do_damage(path, damage);
        const Mended mended = open_whole(killed.work());
        if (!name.ends_with(".sum")) CHECK(names(mended, path));
        CHECK(open_whole(killed.work()).empty());
        ++kinds[name.substr(name.find_first_not_of("0123456789"))];
      }
    }
  }
  CHECK(kinds.size() == 5);
}

TEST_CASE("a whole directory that is gone comes back") {
  const Killed killed;
  for (const std::string directory : {"/db", "/copy"}) {
    CAPTURE(directory);
    std::filesystem::remove_all(killed.fresh() + directory);
    CHECK_FALSE(open_whole(killed.work()).empty());
  }
}

TEST_CASE("a MANIFEST of which both copies are damaged never reaches RocksDB") {
  const Killed killed;
  const std::string folder = killed.fresh();
  for (const std::string& path : files_in(folder)) {
    if (path.find("/MANIFEST-") != std::string::npos) do_damage(path, Damage::kRecordType);
  }
  const auto before = files_in(folder);
  const auto mended = Database(folder).heal();
  REQUIRE_FALSE(mended);
  CHECK(mended.error().code == ErrorCode::kCorrupt);
  CHECK(files_in(folder) == before);
}

TEST_CASE("a damaged table is mended while RocksDB has it open") {
  const Killed killed;
  const std::string folder = killed.fresh();
  for (const std::string directory : {"/db", "/copy/db"}) {
    Database database(folder);
    REQUIRE(database.heal());
    REQUIRE(database.open().ok());
    std::string value;
    REQUIRE(database.db().Get(rocksdb::ReadOptions(), "1", &value).ok());  // the file is open
    std::size_t damaged = 0;
    for (const std::string& path : files_in(folder + directory)) {
      if (!path.ends_with(".sst")) continue;
      overwrite(path, 8'192, std::string(4'096, 'x'));
      ++damaged;
    }
    REQUIRE(damaged >= 2);
    const bool first = directory == "/db";
    if (first) CHECK(database.rows() < kRows);
    const Mended mended = database.files().mend();
    CHECK(mended.size() == damaged);
    CHECK(database.rows() == kRows);
    CHECK(database.files().mend().empty());
  }
  CHECK(open_whole(folder).empty());
}

TEST_CASE("a check stops when its pace says so") {
  const Killed killed;
  Database database(killed.fresh());
  REQUIRE(database.heal());
  int asked = 0;
  const auto checked = database.files().check([&](std::uint64_t) { return ++asked < 1; });
  REQUIRE(checked);
  CHECK(asked == 1);
}

TEST_CASE("a database without copies gets them, after its tables were checked") {
  const Killed killed;
  const std::string folder = killed.fresh();
  std::filesystem::remove_all(folder + "/copy");
  const Mended mended = open_whole(folder);
  REQUIRE(mended.size() == 1);
  CHECK(mended[0].find("contains mirrors") != std::string::npos);
  std::filesystem::remove_all(folder + "/db");
  CHECK_FALSE(open_whole(folder).empty());
}

}  // namespace andyx::files::twin_files_test
