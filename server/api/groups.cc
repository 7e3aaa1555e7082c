#include "server/api/groups.h"

#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/group/group_coordinator.h"
#include "server/broker/group/group_coordinators.h"
#include "server/broker/group/group_listing.h"
#include "server/broker/session.h"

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
                                                    coordinator.now(), coordinator.topic_paths());
        if (!page) return read(std::move(page));
        coordinator.respond(GroupUse::kRead, std::move(*page), std::move(read));
      });
}

void list_groups_here(FromNode admitted, std::uint32_t partition, GroupQuery query, GroupKey after,
                      Done<GroupPage> done) {
  read_group_page(admitted.loop(), partition, std::move(query), std::move(after), std::move(done));
}

}  // namespace andyx::server
