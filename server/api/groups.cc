#include "server/api/groups.h"

#include <algorithm>
#include <utility>

#include "server/broker/assembly/coordinator_routing.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/group/group_coordinators.h"
#include "server/broker/group/group_index.h"
#include "server/broker/group/group_listing.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_settings.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {
namespace {

void hide_forbidden(const Session& session, std::vector<GroupView>& groups) {
  const Access& access = session.access();
  if (!access.checks()) return;
  std::erase_if(groups, [&](const GroupView& group) {
    return !access.shows_group(session, group.key.name_space, group.key.id) &&
           cluster_verdict(session, group.key.name_space, AclOperation::kDescribe) !=
               AclVerdict::kAllow;
  });
  for (GroupView& group : groups) {
    std::erase_if(group.offsets, [&](const CommittedOffset& offset) {
      const auto topic = session.image().find_topic(offset.of.topic);
      return !topic || !access.shows(session, *topic);
    });
  }
}

Done<std::vector<GroupView>> for_session(const Admission& admitted,
                                         Done<std::vector<GroupView>> done) {
  return [&here = admitted.loop(), id = admitted.session().id(),
          done = std::move(done)](Result<std::vector<GroupView>> groups) mutable {
    const Session* session = here.find_session(id);
    if (session == nullptr) return done(fail(ErrorCode::kConnectionLost, "the session has ended"));
    if (groups) hide_forbidden(*session, *groups);
    done(std::move(groups));
  };
}

// Reads one coordinator after the other until a page is full. The read in flight keeps it alive.
class GroupLister : public std::enable_shared_from_this<GroupLister> {
 public:
  GroupLister(const Admission& admitted, GroupSelection wanted, Done<GroupListing> done)
      : here_(admitted.loop()),
        session_id_(admitted.session().id()),
        wanted_(std::move(wanted)),
        done_(std::move(done)) {}

  void start() {
    if (is_single())
      return read(group_partition({wanted_.name_space, wanted_.id}, kGroupPartitions), {});
    read(wanted_.after.name_space.empty() ? 0 : group_partition(wanted_.after, kGroupPartitions),
         wanted_.after);
  }

 private:
  bool is_single() const { return !wanted_.id.empty(); }

  // Reads the next coordinator that is not known to be unavailable, or finishes the list.
  void read_after(std::uint32_t partition) {
    for (std::uint32_t next = partition + 1; next < kGroupPartitions; ++next) {
      if (!unavailable_[next]) return read(next, {});
    }
    done_(std::move(listing_));
  }

  // Finds all unavailable coordinators together, because waiting for each would take too long.
  void skip(std::uint32_t partition) {
    here_.node().group_positions->promptly(
        here_, [self = shared_from_this(), partition](const KnownGroups& groups) {
          self->unavailable_ |= groups->missing;
          self->listing_.note = missing_groups_note(self->unavailable_.set(partition));
          self->read_after(partition);
        });
  }

  void read(std::uint32_t partition, const GroupKey& after) {
    fetch_group_page(here_, partition, {.name_space = wanted_.name_space, .id = wanted_.id}, after,
                     [self = shared_from_this(), partition](Result<GroupPage> page) {
                       self->receive(partition, std::move(page));
                     });
  }

  void receive(std::uint32_t partition, Result<GroupPage> page) {
    Session* const session = here_.find_session(session_id_);
    if (session == nullptr) return done_(fail(ErrorCode::kConnectionLost, "the session has ended"));
    if (!page && wanted_.partial && !is_single()) return skip(partition);
    if (!page) return done_(std::unexpected(page.error()));
    const std::optional<GroupKey> last =
        page->more && !page->groups.empty() ? std::optional(page->groups.back().key) : std::nullopt;
    hide_forbidden(*session, page->groups);
    for (GroupView& view : page->groups) {
      if (wanted_.matches && !wanted_.matches(view.key)) continue;
      listing_.more = listing_.groups.size() >= wanted_.limit || bytes_ >= limits::kMiB;
      if (listing_.more) return done_(std::move(listing_));
      add(*session, std::move(view));
    }
    if (last) return read(partition, *last);
    if (!is_single()) return read_after(partition);
    done_(std::move(listing_));
  }

  void add(Session& session, GroupView view) {
    GroupDescription& group = listing_.groups.emplace_back(std::move(view));
    const GroupKey& key = group.view.key;
    // The ACL Describe on Cluster shows that a group exists, but nothing more.
    const bool is_visible = session.access().shows_group(session, key.name_space, key.id);
    const auto add_topic = [&](TopicId id, const std::string& name) {
      const auto topic = here_.image().find_topic(id);
      if (!is_visible || !topic || !session.access().shows(session, *topic)) return;
      const auto added = group.subscriptions.emplace(topic->name.path(), name).first;
      bytes_ += added->first.size() + name.size();
    };
    if (group.view.type == GroupType::kShare) {
      for (const auto& [id, name] : shares()[key]) add_topic(id, name);
    } else {
      for (const auto& part : split_by_topic(here_.image(), group.view))
        add_topic(part->topic, part->name);
    }
    if (is_single() && session.access().permits(session, permission_for(Action::kGroupConfigShow),
                                                Place::of_group(key.name_space, key.id)))
      group.configs = group_config_values(here_.image().group_configs, key);
    if (!is_single() || !is_visible) group.view.members = {};
    group.view.offsets = {};
    bytes_ += key.name_space.size() + key.id.size();
  }

  // Finds the subscriptions of all share groups once, because a search for one visits every topic
  // too.
  using Shares = std::map<GroupKey, std::vector<std::pair<TopicId, std::string>>>;
  Shares& shares() {
    if (shares_) return *shares_;
    Shares& found = shares_.emplace();
    for (const Topic& topic : here_.image().topics) {
      for (auto it = topic.subscriptions.lower_bound(kShareGroupPrefix);
           it != topic.subscriptions.end() && is_share_group(it->name); ++it) {
        auto [name_space, id] = share_group_of(it->name, topic.name);
        found[{std::move(name_space), std::move(id)}].emplace_back(topic.id, it->name);
      }
    }
    return found;
  }

  CoreLoop& here_;
  const std::uint64_t session_id_;
  const GroupSelection wanted_;
  Done<GroupListing> done_;
  GroupListing listing_;
  CoordinatorSet unavailable_;
  std::size_t bytes_ = 0;
  std::optional<Shares> shares_;
};

// The work is bounded by limits::kMaxGroupConfigs.
GroupListing configured_groups(Session& session, const GroupSelection& wanted) {
  const GroupConfigs& configs = session.image().group_configs;
  GroupListing listing;
  std::size_t bytes = 0;
  GroupKey key = std::max(wanted.after, GroupKey{wanted.name_space, {}});
  for (auto it = configs.lower_bound(GroupConfigName{key.name_space, key.id}); it != configs.end();
       ++it) {
    if (it->name.name_space == key.name_space && it->name.group == key.id) continue;
    key = {it->name.name_space, it->name.group};
    if (!wanted.name_space.empty() && key.name_space != wanted.name_space) break;
    if (!session.access().permits(session, permission_for(Action::kGroupConfigShow),
                                  Place::of_group(key.name_space, key.id)))
      continue;
    listing.more = listing.groups.size() >= wanted.limit || bytes >= limits::kMiB;
    if (listing.more) break;
    GroupDescription& group = listing.groups.emplace_back();
    group.view.key = key;
    group.configs = group_config_values(configs, key);
    bytes += key.name_space.size() + key.id.size();
    for (const auto& [name, value] : group.configs) bytes += name.size() + value.size();
  }
  return listing;
}

VisibleOffsets visible_part(const Session& session, const std::string& name_space,
                            OffsetsPage page) {
  if (page.records.empty()) return {.page = std::move(page)};
  const Offset from = page.records.front().first, to = page.records.back().first + 1;
  std::erase_if(page.records, [&](const auto& each) {
    const auto topic = session.image().find_topic(each.second.topic);
    return !session.access().shows_group(session, name_space, each.second.group) ||
           (topic && !session.access().shows(session, *topic));
  });
  return {std::move(page), from, to};
}

}  // namespace

void list_local_groups(Admitted<Action::kGroupList> admitted, const GroupQuery& query,
                       Done<std::vector<GroupView>> done) {
  collect_local_groups(admitted.loop(), query, for_session(admitted, std::move(done)));
}

void list_cluster_groups(Admitted<Action::kGroupList> admitted, GroupSelection wanted,
                         Done<GroupListing> done) {
  if (!wanted.name_space.empty() || !wanted.id.empty()) {
    if (Status valid = check_namespace(wanted.name_space); !valid)
      return done(std::unexpected(valid.error()));
  }
  if (wanted.configured) return done(configured_groups(admitted.session(), wanted));
  std::make_shared<GroupLister>(admitted, std::move(wanted), std::move(done))->start();
}

void read_offsets_log(const Admitted<Action::kOffsetList>& admitted, const std::string& name_space,
                      std::uint32_t partition, OffsetsRead wanted, Done<VisibleOffsets> done) {
  CoreLoop& here = admitted.loop();
  auto filter = [&here, id = admitted.session().id(), name_space,
                 done = std::move(done)](Result<OffsetsPage> page) mutable {
    const Session* session = here.find_session(id);
    if (session == nullptr) return done(fail(ErrorCode::kConnectionLost, "the session has ended"));
    if (!page) return done(std::unexpected(std::move(page.error())));
    done(visible_part(*session, name_space, std::move(*page)));
  };
  Done<OffsetsPage> read = [&here, filter = std::move(filter)](Result<OffsetsPage> page) mutable {
    here.net_loop().post([filter = std::move(filter), page = std::move(page)]() mutable {
      filter(std::move(page));
    });
  };
  with_group_coordinator(
      here, partition, GroupUse::kRead,
      [name_space, wanted, read = std::move(read)](Result<GroupCoordinator*> found) mutable {
        if (!found) return read(std::unexpected(std::move(found.error())));
        GroupCoordinator& coordinator = **found;
        auto page = coordinator.offsets_logs().read(coordinator.table(), name_space, wanted,
                                                    coordinator.now(), coordinator.topic_paths(),
                                                    coordinator.former_topic_paths());
        if (!page) return read(std::move(page));
        coordinator.respond(GroupUse::kRead, std::move(*page), std::move(read));
      });
}

}  // namespace andyx::server
