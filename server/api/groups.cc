#include "server/api/groups.h"

#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/group/group_listing.h"
#include "server/broker/session.h"

namespace andyx::server {
namespace {

void hide_forbidden(const Session& session, std::vector<GroupView>& groups) {
  const Access& access = session.access();
  if (!access.checks()) return;
  std::erase_if(groups, [&](const GroupView& group) {
    return !access.shows_group(session, group.key.name_space, group.key.id);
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

}  // namespace

void list_local_groups(Admitted<Action::kGroupList> admitted, const GroupQuery& query,
                       Done<std::vector<GroupView>> done) {
  collect_local_groups(admitted.loop(), query, for_session(admitted, std::move(done)));
}

void list_groups_here(FromNode admitted, std::uint32_t partition, GroupQuery query, GroupKey after,
                      Done<GroupPage> done) {
  read_group_page(admitted.loop(), partition, std::move(query), std::move(after), std::move(done));
}

}  // namespace andyx::server
