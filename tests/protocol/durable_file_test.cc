#include "protocol/base/durable_file.h"

#include <doctest/doctest.h>

#include "tests/integration/support/temp_dir.h"
#include "tests/protocol/disk_calls.h"

using namespace andyx;
namespace fs = std::filesystem;

namespace {

std::string name_of(const test::TempDir& folder) { return fs::path(folder.path()).filename(); }

}  // namespace

TEST_CASE("a file is on the disk before it takes its name, and the name before the call returns") {
  const test::TempDir folder;
  const std::string path = folder.file("book");
  for (const std::string text : {"first", "second, and longer"}) {
    test::disk_calls.clear();
    REQUIRE(replace_file(path, text, 0600));
    CHECK(test::disk_calls ==
          std::vector<std::string>{"sync book.new", "rename to book", "sync " + name_of(folder)});
    CHECK(test::read_file(path) == text);
  }
  CHECK(fs::status(path).permissions() == (fs::perms::owner_read | fs::perms::owner_write));
}

TEST_CASE("a folder is renamed durably, too") {
  const test::TempDir folder;
  fs::create_directory(folder.file("a"));
  test::disk_calls.clear();
  REQUIRE(rename_durably(folder.file("a"), folder.file("b")));
  CHECK(test::disk_calls == std::vector<std::string>{"rename to b", "sync " + name_of(folder)});
  CHECK(fs::exists(folder.file("b")));
}

TEST_CASE("a file that cannot be replaced stays, and nothing is left beside it") {
  const test::TempDir folder;
  CHECK(replace_file(folder.file("none/book"), "text").error().code == ErrorCode::kIo);
  const std::string path = folder.file("book");
  fs::create_directories(path + "/full");  // no file can take its name
  const auto replaced = replace_file(path, "text");
  REQUIRE_FALSE(replaced);
  CHECK(replaced.error().message.find(path) != std::string::npos);
  CHECK(fs::exists(path + "/full"));
  CHECK_FALSE(fs::exists(path + ".new"));
}
