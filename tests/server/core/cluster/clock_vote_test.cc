#include "server/core/cluster/clock_vote.h"

#include <doctest/doctest.h>

#include <memory>
#include <utility>

namespace andyx::server {
namespace {

// This node's clock shows 1,000.
ClockVote clock_vote(std::size_t voters, std::vector<TimeUs> others_us,
                     std::optional<TimeUs> agreed_us = {}) {
  return {.voters = voters,
          .own_us = 1'000,
          .others_us = std::move(others_us),
          .tolerance_us = 10,
          .agreed_us = agreed_us};
}

TEST_CASE("neither silence nor a single different clock confirms a time") {
  CHECK_FALSE(clock_vote(3, {}).outcome());
  CHECK_FALSE(clock_vote(3, {5'000}).outcome());
  CHECK_FALSE(clock_vote(5, {5'000}).outcome());
}

TEST_CASE("a majority of the clocks wins without the remaining responses") {
  CHECK(clock_vote(3, {1'005}).winner() == 1'000);
  CHECK(clock_vote(3, {5'000, 5'005}, 1'000).outcome() == 5'000);
}

TEST_CASE("two clocks that agree confirm the time if the other nodes do not respond") {
  CHECK_FALSE(clock_vote(5, {1'005}).winner());
  CHECK(clock_vote(5, {1'005}).outcome() == 1'000);
  CHECK(clock_vote(5, {5'000, 5'005}).outcome() == 5'000);
}

TEST_CASE("a time that was agreed outlasts every minority") {
  CHECK(clock_vote(3, {}, 7'000).outcome() == 7'000);
  CHECK(clock_vote(5, {1'005}, 7'000).outcome() == 7'000);
  CHECK(clock_vote(3, {3'000, 5'000}, 7'000).outcome() == 7'000);
}

TEST_CASE("three clocks that all disagree use their median") {
  CHECK(clock_vote(3, {5'000, 3'000}).outcome() == 3'000);
  CHECK(clock_vote(3, {5'000, 100}).outcome() == 1'000);
}

TEST_CASE("only an operator leaves a node without others to confirm its clock") {
  Image image;
  const auto put = [&image](NodeId id, TimeUs registered_us, bool is_replaceable) {
    auto node = std::make_shared<NodeRecord>();
    node->id = id;
    node->alive = id == 1;
    node->registered_us = registered_us;
    node->replaceable = is_replaceable;
    image.nodes.put(std::move(node));
  };
  for (const NodeId id : {1U, 2U, 3U}) put(id, 100, false);
  CHECK_FALSE(are_others_given_up(image, 1));
  put(2, 100, true);
  CHECK_FALSE(are_others_given_up(image, 1));
  image.group = 200;
  CHECK(are_others_given_up(image, 1));
  put(3, 300, false);
  CHECK_FALSE(are_others_given_up(image, 1));
}

}  // namespace
}  // namespace andyx::server
