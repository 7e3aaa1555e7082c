// The commands of the schema registry, in orders that only concurrent nodes produce.
#include "server/core/metadata/schema_registry.h"
#include <doctest/doctest.h>
#include <cstdint>
#include <memory>
#include <string>
#include "server/core/metadata/metadata_usage.h"
#include "server/metadata/recovered_image.h"
#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test::schemas {
namespace {

struct RegistryImage {
  Image image = *History::with_node().shared();
  std::string name_space = "a/b/c";

  RegistryImage() { image.feature_level = kOldestServedLevel; }

  const SchemaRegistry& registry() const { return schemas_of(image); }
  ErrorCode apply(const auto& command) {
    const Status status = command.apply(image, 0).status;
    ++image.position;
    return status ? ErrorCode::kOk : status.error().code;
  }
  RegisterSchemaCommand registration(const char* subject, std::uint64_t content,
                                     std::uint32_t id = 0) const {
    return {registry().revision_of(name_space, subject),
            1,
            false,
            {name_space, SchemaId{id}, {1, content}, {2, content}, 0, "text"}};
  }
  DeleteVersionsCommand deletion(const char* subject) const {
    return {registry().revision_of(name_space, subject), {1}, true};
  }
  std::uint32_t add(const char* subject, std::uint64_t content, std::uint32_t id = 0) {
    REQUIRE(apply(registration(subject, content, id)) == ErrorCode::kOk);
    return std::to_underlying(registry().find_version(name_space, subject, 1)->id);
  }
};

TEST_CASE_FIXTURE(RegistryImage,
                  "a schema that was checked against an older state is not registered") {
  auto stale = registration("s", 1);
  stale.version = 2;
  SUBCASE("of its subject") { add("s", 2); }
  SUBCASE("of the settings") {
    apply(ConfigureSubjectCommand{{name_space}, {Compatibility::kFull}});
  }
  SUBCASE("of a reference") {
    stale.schema.references = {{"r", "r", 1, SchemaId{add("r", 3)}}};
    apply(deletion("r"));
    add("r", 4);
  }
  CHECK(apply(stale) == ErrorCode::kSchemaConflict);
}

TEST_CASE_FIXTURE(
    RegistryImage,
    "a reference prevents a deletion that was checked before it, also after a snapshot") {
  auto referring = registration("s", 1);
  referring.schema.references = {{"r", "r", 1, SchemaId{add("r", 2)}}};
  const auto stale = deletion("r");
  REQUIRE(apply(referring) == ErrorCode::kOk);
  const std::uint64_t bytes = registry().bytes;
  image = *decode_snapshot(encode_snapshot(image)).value();
  CHECK(registry().bytes == bytes);
  CHECK(apply(stale) == ErrorCode::kSchemaConflict);
  CHECK(add("t", 2) == 1);
}

TEST_CASE_FIXTURE(RegistryImage, "imported ids are skipped, and cannot exhaust the ids of others") {
  add("a", 1, 0x7FFF'FFFF);
  add("b", 2, 524'287);
  add("c", 3, 524'288);
  name_space = "x/y/z";
  CHECK(add("a", 1) == 524'289);
}

TEST_CASE_FIXTURE(RegistryImage,
                  "deleted schemas take bounded room, and their ids are never given to others") {
  for (std::uint32_t content = 1; content <= kMaxRetiredSchemas + 5; ++content) {
    add("s", content);
    apply(deletion("s"));
  }
  CHECK(registry().schemas.size() == kMaxRetiredSchemas);
  CHECK(registry().subjects.empty());
  for (const std::uint32_t id : {5, 6})
    CHECK(apply(registration("s", 0, id)) == ErrorCode::kBadArgument);
  CHECK(add("s", 6) == 6);
}

TEST_CASE_FIXTURE(RegistryImage,
                  "a recovery skips the ids of lost schemas, even if the backup had none") {
  image = *recovered_image(image, {.group = 1});
  const std::uint32_t first = add("a", 1);
  CHECK(first > kLostIds);
  image = *recovered_image(image, {.group = 2});
  CHECK(add("b", 2) > first + kLostIds);
}

TEST_CASE_FIXTURE(RegistryImage, "a tenant leaves room for the schemas of others") {
  MetadataUsage usage;
  for (int i = 1; i <= 4; ++i) {
    name_space = "a/b/" + std::to_string(i);
    auto large = registration("s", 1);
    large.schema.text.resize(kMaxNamespaceSchemaBytes);
    CHECK(apply(large) == ErrorCode::kLimitReached);
    large.schema.text.resize(13 * limits::kMiB);
    CHECK(apply(large) == ErrorCode::kOk);
    CHECK(usage.update(std::make_shared<const Image>(image)).has_value() == (i == 4));
  }
}

}  // namespace

}  // namespace andyx::server::test::schemas
