// After a failed file operation, the directory store returns an error, and never a wrong result.
#include "server/objects/directory_store.h"

#include <doctest/doctest.h>

#include "protocol/base/try.h"
#include "tests/raft/store/support/store_fixture.h"
#include "tests/sweep/file_faults.h"
#include "tests/sweep/sweep.h"

namespace andyx::test::sweep::directory_store_test {
namespace {

using raft::test::bytes_of;
using raft::test::text_of;
using Objects = std::map<std::string, std::string>;

Status verify(server::ObjectStore& store, const Objects& expected) {
  const auto listed = store.list("chunks/", "");
  ANDYX_TRY(listed);
  Objects found;
  for (const auto& [key, bytes] : *listed) {
    const auto content = store.get(key, std::nullopt);
    ANDYX_TRY(content);
    expect(*content && (*content)->size() == bytes, key + " is missing or has the wrong size");
    found[key] = text_of(**content);
  }
  expect(found == expected, "the store has the wrong objects");
  return {};
}

void run_scenario(const std::string& directory, std::uint64_t) {
  const auto store = server::objects::open_directory_store(directory, 2 * kGenerous);
  Objects objects;
  const auto change = [&](const std::string& name, const std::function<Status()>& work) {
    set_phase(name);
    run_step(name, work);
    set_phase("read");
    run_step("read after " + name, [&] { return verify(*store, objects); });
  };
  for (const char* const text : {"the first version", "the second version"}) {
    const std::vector parts{bytes_of(objects["chunks/1/1"] = text)};
    change("put", [&] { return store->put("chunks/1/1", parts); });
  }
  for (const char* const text : {"the first writer", "the second writer"}) {
    objects.emplace("chunks/2/1", text);
    change("put-if-absent", [&]() -> Status {
      ANDYX_TRY(store->put_if_absent("chunks/2/1", bytes_of(text)));
      return {};
    });
  }
  objects.erase("chunks/1/1");
  change("remove", [&] { return store->remove("chunks/1/1"); });
}

TEST_CASE("a directory store returns no wrong result if a file operation fails") {
  sweep_file_faults(run_scenario, SIZE_MAX);
}

}  // namespace
}  // namespace andyx::test::sweep::directory_store_test
