#include "server/broker/group/group_listing.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "frame_generated.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/over_mains.h"

namespace andyx::server {
namespace {

Result<GroupPage> group_page_of(NodeId node, const Result<NodeFrame>& response) {
  if (!response) return std::unexpected(said_by(node, response.error()));
  const auto* reply = response->frame->body_as_GroupListReply();
  if (reply == nullptr || reply->groups() == nullptr) return std::unexpected(not_understood(node));
  auto groups = decode_group_views({reply->groups()->data(), reply->groups()->size()});
  if (!groups) return std::unexpected(said_by(node, groups.error()));
  return GroupPage{std::move(*groups), reply->more()};
}

// Reads some partitions of the group topic concurrently, page by page. What is in flight keeps it
// alive.
class GroupCollection : public std::enable_shared_from_this<GroupCollection> {
 public:
  GroupCollection(CoreLoop& here, GroupQuery query, Done<std::vector<GroupView>> done)
      : here_(here),
        query_(std::move(query)),
        done_(std::move(done)),
        retry_until_ms_(here.net_loop().now_ms() + limits::kNodeGatherMs) {}

  // Reads the partitions whose main is `only`, or all if it is 0.
  void start(NodeId only) {
    if (const auto topic = here_.image().group_topic()) {
      for (const PartitionRecord& record : topic->partitions()) {
        if (only != 0 && record.main != only) continue;
        ++unfinished_;
        request(record.index, {});
      }
    }
    finish_one();
  }

 private:
  void request(std::uint32_t partition, const GroupKey& after) {
    auto self = shared_from_this();
    const NodeId main = here_.image().group_topic()->partitions()[partition].main;
    if (main == 0 || main == here_.node().config.node_id) {
      return read_group_page(
          here_, partition, query_, after, [self, partition, after](Result<GroupPage> page) {
            self->here_.run_or_post([self, partition, after, page = std::move(page)]() mutable {
              self->receive(partition, after, std::move(page));
            });
          });
    }
    const auto fill = [&](flatbuffers::FlatBufferBuilder& builder) {
      const auto name_space = builder.CreateString(query_.name_space);
      const auto after_name_space = builder.CreateString(after.name_space);
      const auto after_group = builder.CreateString(after.id);
      return node_body(
          protocol::Body::GroupList,
          protocol::CreateGroupList(builder, partition, query_.topic, name_space, query_.members,
                                    query_.offsets, after_name_space, after_group));
    };
    call_node(here_, main, fill, limits::kNodeGatherMs,
              [self, partition, after, main](const Result<NodeFrame>& response) {
                self->receive(partition, after, group_page_of(main, response));
              });
  }

  void receive(std::uint32_t partition, const GroupKey& after, Result<GroupPage> page) {
    if (!page) return retry(partition, after, page.error());
    const bool more = page->more && !page->groups.empty();
    std::ranges::move(page->groups, std::back_inserter(groups_));
    if (more) return request(partition, GroupKey(groups_.back().key));
    finish_one();
  }

  void retry(std::uint32_t partition, const GroupKey& after, const Error& error) {
    const std::uint64_t now_ms = here_.net_loop().now_ms();
    if (ask_again(error.code) && now_ms < retry_until_ms_) {
      return here_.deadlines().add(
          now_ms + limits::kMainsRetryMs, alive_,
          [self = shared_from_this(), partition, after] { self->request(partition, after); });
    }
    error_ = error;
    error_->message = "cannot list the Kafka groups: " + error.message;
    finish_one();
  }

  void finish_one() {
    assert(unfinished_ > 0);
    if (--unfinished_ > 0) return;
    if (error_) return done_(std::unexpected(std::move(*error_)));
    std::ranges::sort(groups_, {}, &GroupView::key);
    done_(std::move(groups_));
  }

  CoreLoop& here_;
  const GroupQuery query_;
  Done<std::vector<GroupView>> done_;
  const std::uint64_t retry_until_ms_;
  std::size_t unfinished_ = 1;  // the partitions, and start() itself
  std::vector<GroupView> groups_;
  std::optional<Error> error_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace

void collect_groups(CoreLoop& here, GroupQuery query, Done<std::vector<GroupView>> done) {
  std::make_shared<GroupCollection>(here, std::move(query), std::move(done))->start(0);
}

void collect_local_groups(CoreLoop& here, GroupQuery query, Done<std::vector<GroupView>> done) {
  std::make_shared<GroupCollection>(here, std::move(query), std::move(done))
      ->start(here.node().config.node_id);
}

void read_group_page(CoreLoop& here, std::uint32_t partition, GroupQuery query, GroupKey after,
                     Done<GroupPage> done) {
  with_group_coordinator(here, partition, GroupUse::kRead,
                         [query = std::move(query), after = std::move(after),
                          done = std::move(done)](Result<GroupCoordinator*> found) mutable {
                           if (!found) return done(std::unexpected(std::move(found.error())));
                           GroupCoordinator& coordinator = **found;
                           coordinator.respond(
                               GroupUse::kRead,
                               coordinator.table().list(query, after, coordinator.topic_paths()),
                               std::move(done));
                         });
}

}  // namespace andyx::server
