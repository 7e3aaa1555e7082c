#include "tools/cli/erasure_progress.h"

#include <doctest/doctest.h>

namespace andyx::cli {
namespace {

client::NodeErasure node_awaiting_second_pass() {
  return {.node_id = 1, .incarnation = 7, .requested_pass = 2, .started_passes = 1};
}

TEST_CASE("the end of an earlier erasure pass does not complete the requested one") {
  client::NodeErasure node = node_awaiting_second_pass();
  node.note = "behind";
  update_erasure(node, {{{.node_id = 1, .incarnation = 7, .ended_passes = 1}}});
  CHECK(is_erasing(node));
  update_erasure(node, {{{.node_id = 1, .incarnation = 7, .ended_passes = 2, .error = "I/O"}}});
  CHECK_FALSE(is_erasing(node));
  CHECK(node.note == "behind");
  CHECK(node.error == "I/O");
}

TEST_CASE("an erasure fails if its node restarts, fails or is removed") {
  client::NodeErasure later{.node_id = 1};
  SUBCASE("restarted") { later = {.node_id = 1, .incarnation = 8, .ended_passes = 2}; }
  SUBCASE("offline") { later.note = "offline"; }
  SUBCASE("storage failed") { later = {.node_id = 1, .note = "failed", .incarnation = 7}; }
  SUBCASE("removed") { later.node_id = 2; }
  client::NodeErasure node = node_awaiting_second_pass();
  update_erasure(node, {{later}});
  CHECK_FALSE(is_erasing(node));
  CHECK_FALSE(node.note.empty());
}

TEST_CASE("an erasure does not report the bytes of earlier passes") {
  client::NodeErasure node{.node_id = 1, .incarnation = 7, .freed_bytes = 50, .written_bytes = 9};
  count_erasure_since(node, {{{.node_id = 1, .incarnation = 6, .freed_bytes = 99}}});
  CHECK(node.freed_bytes == 50);
  count_erasure_since(node,
                      {{{.node_id = 1, .incarnation = 7, .freed_bytes = 20, .written_bytes = 4}}});
  CHECK(node.freed_bytes == 30);
  CHECK(node.written_bytes == 5);
}

}  // namespace
}  // namespace andyx::cli
