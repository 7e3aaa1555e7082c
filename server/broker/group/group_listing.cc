#include "server/broker/group/group_listing.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "protocol/base/kafka_group_name.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {
namespace {

// Reads some partitions of the group topic concurrently, page by page. What is in flight keeps it
// alive.
class GroupCollection : public std::enable_shared_from_this<GroupCollection> {
 public:
  struct Read {
    GroupPageRequest request;
    bool only_one_page = false;
    std::uint64_t until_ms = 0;  // for the current page
  };

  GroupCollection(CoreLoop& here, VisitGroupPage visit, StatusDone done)
      : here_(here), visit_(std::move(visit)), done_(std::move(done)) {}

  void start(std::vector<Read> reads) {
    unfinished_ += reads.size();
    for (Read& read : reads) request_next(std::move(read));
    finish_one();
  }

 private:
  void request_next(Read read) {
    read.until_ms = here_.net_loop().now_ms() + kGroupPageCall.rules.retry_ms;
    ask_coordinator(here_, kGroupPageCall, read.request.partition, read.request,
                    [self = shared_from_this(), read](Result<GroupPage> page) {
                      self->receive(read, std::move(page));
                    });
  }

  void receive(Read read, Result<GroupPage> page) {
    if (!page) {
      page.error().message.insert(0, "cannot list the Kafka groups: ");
      status_ = std::unexpected(std::move(page.error()));
      return finish_one();
    }
    // A change is reported only once, so its topics must be known by then.
    if (!page->groups.empty() && page->metadata_position > here_.image().position) {
      const Position position = page->metadata_position;
      return here_.when_image(
          position, read.until_ms,
          [self = shared_from_this(), read, page = std::move(page)](bool is_known) mutable {
            if (!is_known)
              page = fail(ErrorCode::kTimedOut, "the metadata of this node is outdated");
            self->receive(std::move(read), std::move(page));
          });
    }
    read.request.query.since = page->cursor;
    const bool more = page->more && !page->groups.empty() && !read.only_one_page;
    if (more && !page->cursor) read.request.after = page->groups.back().key;
    visit_(read.request.partition, *page);
    // Groups can change faster than they are read. The next query continues from the cursor.
    constexpr std::uint64_t kMaxChangesReadMs = 30'000;
    if (more && page->cursor && here_.net_loop().now_ms() - began_ms_ > kMaxChangesReadMs)
      status_ = fail(ErrorCode::kTimedOut, "this node is still catching up with the Kafka groups");
    else if (more)
      return request_next(std::move(read));
    finish_one();
  }

  void finish_one() {
    assert(unfinished_ > 0);
    if (--unfinished_ == 0) done_(std::move(status_));
  }

  CoreLoop& here_;
  const std::uint64_t began_ms_ = here_.net_loop().now_ms();
  const VisitGroupPage visit_;
  StatusDone done_;
  std::size_t unfinished_ = 1;  // the partitions, and start() itself
  Status status_;
};

}  // namespace

void read_group_changes(CoreLoop& here, std::span<const GroupCursor> cursors, VisitGroupPage visit,
                        StatusDone done) {
  std::vector<GroupCollection::Read> reads;
  for (const PartitionRecord& record : here.image().group_topic()->partitions()) {
    if (record.main != 0) reads.push_back({{record.index, {.since = cursors[record.index]}}});
  }
  std::make_shared<GroupCollection>(here, std::move(visit), std::move(done))
      ->start(std::move(reads));
}

void fetch_group_page(CoreLoop& here, std::uint32_t partition, const GroupQuery& query,
                      const GroupKey& after, Done<GroupPage> done) {
  if (!here.image().group_topic()) return done(GroupPage{});
  const auto kept = std::make_shared<GroupPage>();
  const auto keep = [kept](std::uint32_t, GroupPage& page) { *kept = std::move(page); };
  auto finish = [kept, done = std::move(done)](const Status& read) mutable {
    if (!read) return done(std::unexpected(read.error()));
    done(std::move(*kept));
  };
  std::make_shared<GroupCollection>(here, keep, std::move(finish))
      ->start({{.request = {partition, query, after}, .only_one_page = true}});
}

void fetch_group_on_topic(CoreLoop& here, const Topic& topic, const std::string& name,
                          Done<GroupsByTopic::Group> done) {
  if (!here.image().group_topic()) return done(GroupsByTopic::Group());
  std::vector<GroupCollection::Read> reads;
  const auto add_read = [&](const GroupKey& key) {
    reads.push_back({{group_partition(key, kGroupPartitions),
                      {.topic = topic.id, .name_space = key.name_space, .id = key.id}}});
  };
  if (is_share_group(name)) {
    auto [name_space, id] = share_group_of(name, topic.name);
    add_read({std::move(name_space), std::move(id)});
  } else {
    add_read(key_of_group({.name = name}, topic));
    // Such a name can also be the path of a group in another namespace.
    if (std::ranges::count(percent_decoded(name), '/') >= 3)
      add_read(key_of_group({.name = name, .is_foreign = true}, topic));
  }
  const auto owed = std::make_shared<Done<GroupsByTopic::Group>>(std::move(done));
  const auto search = [&here, id = topic.id, name, owed](std::uint32_t, const GroupPage& page) {
    for (const GroupView& view : page.groups) {
      for (const auto& part : split_by_topic(here.image(), view)) {
        if (*owed && part->topic == id && part->name == name) std::exchange(*owed, nullptr)(part);
      }
    }
  };
  const auto finish = [owed](const Status& read) {
    if (!*owed) return;
    if (!read) return (*owed)(std::unexpected(read.error()));
    (*owed)(GroupsByTopic::Group());
  };
  std::make_shared<GroupCollection>(here, search, finish)->start(std::move(reads));
}

void collect_local_groups(CoreLoop& here, const GroupQuery& query,
                          Done<std::vector<GroupView>> done) {
  std::vector<GroupCollection::Read> reads;
  if (const auto topic = here.image().group_topic()) {
    for (const PartitionRecord& record : topic->partitions()) {
      if (record.main == here.node().config.node_id) reads.push_back({{record.index, query}});
    }
  }
  const auto groups = std::make_shared<std::vector<GroupView>>();
  const auto add = [groups](std::uint32_t, GroupPage& page) {
    std::ranges::move(page.groups, std::back_inserter(*groups));
  };
  auto finish = [groups, done = std::move(done)](const Status& read) mutable {
    if (!read) return done(std::unexpected(read.error()));
    std::ranges::stable_sort(*groups, {}, &GroupView::key);
    done(std::move(*groups));
  };
  std::make_shared<GroupCollection>(here, add, std::move(finish))->start(std::move(reads));
}

}  // namespace andyx::server
