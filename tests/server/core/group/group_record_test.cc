#include "server/core/group/group_record.h"

#include "server/core/group/consumer_protocol.h"
#include "tests/server/core/group/test_group.h"

namespace andyx::server::group_test {
namespace {

GroupRecord example_record() {
  const StoredMember member{"m", "i", "c", "h", 10, 20, {{"range", "meta"}}, "assigned"};
  return {
      .changes = {{.key = {"t/p/c", "g"}, .offsets = {{{1, 2}, 3, 4, "five", 6}}},
                  {.kind = GroupChange::Kind::kClassicGroup,
                   .key = {"t/p/c", "g"},
                   .classic = {{GroupState::kStable, 7, "consumer", "range", "m", 8, {member}}}}},
      .snapshot_start = 9};
}

std::string bytes_from_hex(std::string_view hex) {
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  return bytes;
}

TEST_CASE("a group record of version 0.3.0 is read, and groups stay in their partitions") {
  const std::string stored = bytes_from_hex(
      "10000000000000000800100004000800080000000c0000000900000000000000020000005801000014000000"
      "00000e001400070008000c00000010000e000000000000022001000014010000040000000100000018000000"
      "000012002800070008000c00100014001c001800120000000000000307000000d4000000c4000000b8000000"
      "10000000080000000000000000000000010000001800000014002400040008000c001000140018001c002000"
      "140000007c0000007000000064000000580000000a0000001400000018000000040000000800000061737369"
      "676e656400000000010000000c00000008000c0004000800080000001400000004000000040000006d657461"
      "000000000500000072616e676500000001000000680000000100000063000000010000006900000001000000"
      "6d000000010000006d0000000500000072616e676500000008000000636f6e73756d65720000000001000000"
      "6700000005000000742f702f630000000c0010000000040008000c000c0000005c0000005000000004000000"
      "0100000014000000100024000400080014000c0010001c001000000001000000020000000400000014000000"
      "03000000000000000600000000000000040000006669766500000000010000006700000005000000742f702f"
      "63000000");
  CHECK(decode_group_record(span_of(stored)).value() == example_record());
  CHECK(decode_group_record(span_of(encode_group_record(example_record()))).value() ==
        example_record());
  CHECK(group_partition({"default/default/default", "billing"}, 1'000'000) == 912'432);
}

TEST_CASE("a truncated group record or one of a later version is rejected") {
  const std::string bytes = encode_group_record(example_record());
  for (std::size_t size = 0; size + 4 < bytes.size(); ++size)
    CHECK(decode_group_record(span_of(bytes).first(size)).error().code == ErrorCode::kCorrupt);
  GroupRecord later = example_record();
  later.changes[0].kind = GroupChange::Kind{10};
  CHECK(decode_group_record(span_of(encode_group_record(later))).error().code ==
        ErrorCode::kUnsupportedVersion);
}

TEST_CASE("views of groups survive their encoding") {
  const std::vector<GroupView> views{{.key = {"t/p/c", "g"},
                                      .state = GroupState::kEmpty,
                                      .members = {{"m", "i", "c", "h", {{"orders", {0, 5}}}}},
                                      .offsets = {{.of = {1, 2}, .offset = 0}}}};
  CHECK(decode_group_views(span_of(encode_group_views(views))).value() == views);
}

TEST_CASE("malformed subscriptions and assignments are not trusted") {
  const std::string assignment = assignment_of("orders");
  CHECK(assigned_topics(assignment + "user data").size() == 1);
  for (std::size_t size = 0; size < assignment.size(); ++size)
    CHECK(assigned_topics(assignment.substr(0, size)).empty());
  CHECK(subscribed_topics(subscription_to("orders")) == std::set<std::string>{"orders"});
  CHECK_FALSE(subscribed_topics(std::string("\0\0\x7f\xff\xff\xff\0\0", 8)));
}

}  // namespace
}  // namespace andyx::server::group_test
