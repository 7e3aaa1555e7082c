#include "server/api/problems.h"

#include <algorithm>
#include <utility>

#include "protocol/base/duration_text.h"
#include "protocol/base/try_done.h"
#include "server/api/own_problems.h"
#include "server/broker/calls/follow.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/access.h"
#include "server/broker/session/session.h"
#include "server/core/cluster/cluster_problems.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/cluster/visible_topics.h"
#include "server/core/metadata/problem_mutes.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxProblemsShown = 100, kMaxProblemIdBytes = 2'000;
// This keeps one tenant from using up the cluster's limit.
constexpr std::size_t kMaxMutesOfTenant = 100;
constexpr std::uint64_t kMaxMuteMs = 90 * 86'400'000ULL;

// The problems of nodes and replicas do not list their topics, so they can concern any.
bool concerns_topic(const Problem& one, const std::string& topic) {
  return topic.empty() || one.topic == topic || one.code == problems::kNodeSilent.code ||
         one.code == problems::kUnderReplicated.code || is_problem_of_node(one) ||
         (one.is_error && one.topic.empty() &&
          problem_kind(one.code).origin == ProblemOrigin::kCluster);
}

ProblemReport visible_report(Session& session, const std::string& topic, ProblemReport report) {
  const TimeUs now_us = net::wall_time_us();
  VisibleTopics visible(
      session.image(), session.loop().node().problems->affected_topics(session.image()), topic,
      [&session](const Topic& one) { return session.access().shows(session, one); });
  visible.name_unavailable_topics(report.problems);
  std::erase_if(report.problems, [&](const Problem& one) {
    return !concerns_topic(one, topic) || !(is_problem_of_node(one) || shows_problem(session, one));
  });
  apply_mutes(report.problems, session.image(), now_us);
  if (!shows_node_details(session)) {
    hide_node_details(report.problems);
    visible.keep_what_affects_them(report.problems);
  }
  for (Problem& one : report.problems) {
    one.summary = as_sentence(std::move(one.summary));
    if (one.code == problems::kDeadLetters.code) report.waiting_dead_letters += one.messages;
  }
  if (session.access().shows_all_quotas(session)) {
    for (ProblemMute& mute : list_mutes(session.image())) {
      if (mute.until_us > now_us && report.mutes.size() < kMaxProblemsShown)
        report.mutes.push_back(std::move(mute));
    }
  } else {
    report.omitted = 0;  // What the nodes have left out can belong to other tenants.
  }
  report.omitted += limit_problems(report.problems, kMaxProblemsShown);
  return report;
}

Status check_mute(const MuteRequest& request) {
  const ProblemKind& kind =
      problem_kind(std::string_view(request.problem).substr(0, request.problem.find(':')));
  // A stored mute can be removed even if this version does not know its code.
  const bool unmutes = !request.accepts_loss && request.duration_ms == 0;
  if ((kind.code.empty() && !unmutes) || request.problem.size() > kMaxProblemIdBytes)
    return fail(ErrorCode::kBadArgument, "this is neither the code nor the id of a problem",
                "Run andyx-cli problems, which prints the ids.");
  if (request.duration_ms > kMaxMuteMs)
    return fail(ErrorCode::kBadArgument, "a problem can be muted for at most 90 days",
                "Specify a shorter duration.");
  if (request.accepts_loss && request.duration_ms != 0)
    return fail(ErrorCode::kBadArgument, "accepting a loss has no duration",
                "Either accept the problem or mute it.");
  if (request.accepts_loss && !kind.is_loss)
    return fail(ErrorCode::kBadArgument,
                std::string(kind.code) + " is not a loss, so it cannot be accepted",
                "Fix its cause, or mute it for a time.");
  return {};
}

Status check_room_for_mute(const Image& image, std::string_view tenant, std::string_view problem) {
  const TimeUs now_us = net::wall_time_us();
  const auto others = std::ranges::count_if(list_mutes(image), [&](const ProblemMute& mute) {
    return (mute.until_us > now_us || mute.accepted_messages != 0) && mute.problem != problem &&
           MuteRequest::tenant_of(mute.problem) == tenant;
  });
  if (std::cmp_less(others, kMaxMutesOfTenant)) return {};
  return fail(
      ErrorCode::kLimitReached,
      "a tenant can mute or accept at most " + std::to_string(kMaxMutesOfTenant) + " problems",
      "Unmute some of them, or ask an administrator of the cluster.");
}

// An accepted loss through retention returns with the first deletion after this time.
std::uint64_t fingerprint_for_mute(const Problem& one, const MuteRequest& request) {
  return request.accepts_loss && one.code == problems::kRetentionLoss.code
             ? static_cast<std::uint64_t>(net::wall_time_us())
             : one.fingerprint();
}

void propose_mutes(CoreLoop& here, std::vector<ProblemMute> mutes, StatusDone done) {
  if (mutes.empty())
    return done(fail(
        ErrorCode::kBadArgument, "the cluster does not have this problem now",
        "Run andyx-cli problems, which prints the ids. To mute a problem before it begins, specify only its code."));
  propose(here, MuteProblemsCommand{std::move(mutes)}, std::move(done));
}

}  // namespace

void list_problems(Admitted<Action::kOverview> admitted, ProblemQuery query,
                   Done<ProblemReport> done) {
  if (!query.topic.empty()) {
    const auto name = TopicName::parse(query.topic);
    ANDYX_TRY_DONE(done, name);
    query.topic = name->path();
    // Others must not learn whether the topic exists.
    if (admitted.session().access().shows_all_quotas(admitted.session())) {
      const auto topic = admitted.image().topic_named(query.topic);
      ANDYX_TRY_DONE(done, topic);
    }
  }
  find_visible_problems(admitted.session(), query, std::move(done));
}

void find_visible_problems(Session& asking, const ProblemQuery& query, Done<ProblemReport> done) {
  CoreLoop& here = asking.loop();
  survey_problems(here, query,
                  [&here, id = asking.id(), topic = query.topic,
                   respond = std::move(done)](ProblemReport report) mutable {
                    Session* const session = here.find_session(id);
                    if (session == nullptr)
                      return respond(fail(ErrorCode::kConnectionLost, "the session has ended"));
                    respond(visible_report(*session, topic, std::move(report)));
                  });
}

Settings MuteRequest::audited() const {
  const std::string shown = problem.substr(0, kMaxProblemIdBytes);
  if (accepts_loss) return {{"accept", shown}};
  if (duration_ms == 0) return {{"unmute", shown}};
  return {{"mute", shown}, {"for", short_duration_ms(duration_ms)}};
}

std::string_view MuteRequest::tenant_of(std::string_view problem) {
  constexpr std::string_view kTopicScheme = "andyx://";
  const std::size_t code_end = problem.find(':');
  if (code_end == std::string_view::npos) return {};
  std::string_view subject = problem.substr(code_end + 1);
  if (subject.starts_with(kTopicScheme)) subject.remove_prefix(kTopicScheme.size());
  const std::string_view first = subject.substr(0, subject.find(':'));
  // The subject of a tenant's limit is TENANT:LIMIT, and that of a node's limit is LIMIT:NODE.
  const bool is_limit_of_tenant =
      problem.substr(0, code_end) == problems::kLimitNearlyReached.code &&
      subject.find_first_not_of(":0123456789", first.size()) != std::string_view::npos;
  // Otherwise, it must start with the path of a topic or of a transactional id.
  if (!is_limit_of_tenant && std::ranges::count(first, '/') < 3) return {};
  const std::string_view tenant = first.substr(0, first.find('/'));
  return tenant == kInternalTenant ? std::string_view() : tenant;
}

void mute_problem(Admitted<Action::kProblemMute> admitted, MuteRequest request, StatusDone done) {
  const Status checked = check_mute(request);
  ANDYX_TRY_DONE(done, checked);
  CoreLoop& here = admitted.loop();
  const Status timed = here.node().clock.check_confirmed();
  ANDYX_TRY_DONE(done, timed);
  const TimeUs until_us =
      request.duration_ms == 0
          ? 0
          : net::wall_time_us() + static_cast<TimeUs>(request.duration_ms * 1'000);
  if (!request.accepts_loss && until_us == 0) {
    std::vector<ProblemMute> undone;
    for (const ProblemMute& mute : list_mutes(here.image())) {
      if (mute.problem == request.problem ||
          mute.problem.substr(0, mute.problem.find(':')) == request.problem)
        undone.push_back({mute.problem});
    }
    if (undone.empty())
      return done(fail(
          ErrorCode::kBadArgument, "this problem has not been muted or accepted",
          "Run andyx-cli problems, which lists what is muted. If its code is muted, unmute the code."));
    return propose_mutes(here, std::move(undone), std::move(done));
  }
  if (!request.accepts_loss && !request.problem.contains(':')) {
    // The id of some losses is their code, so the entry can also hold an acceptance.
    const std::uint64_t accepted = find_mute(here.image(), request.problem).accepted_messages;
    return propose_mutes(here, {{request.problem, until_us, true, accepted}}, std::move(done));
  }
  std::string tenant;  // empty if the session may mute the problems of all
  if (Session& session = admitted.session();
      !session.access().permits(session, Right::kOperate, Place::cluster())) {
    tenant = MuteRequest::tenant_of(request.problem);
    const Status room = check_room_for_mute(here.image(), tenant, request.problem);
    ANDYX_TRY_DONE(done, room);
  }
  survey_problems(here, {},
                  [&here, until_us, tenant, wanted = std::move(request),
                   respond = std::move(done)](const ProblemReport& report) mutable {
                    std::vector<ProblemMute> mutes;
                    for (const Problem& one : report.problems) {
                      if (!tenant.empty() && one.tenant != tenant) continue;
                      if (one.code == wanted.problem || one.id() == wanted.problem)
                        mutes.push_back({one.id(), until_us, one.is_error,
                                         wanted.accepts_loss
                                             ? one.accepted_messages()
                                             : find_mute(here.image(), one.id()).accepted_messages,
                                         one.topic_id, fingerprint_for_mute(one, wanted)});
                    }
                    propose_mutes(here, std::move(mutes), std::move(respond));
                  });
}

}  // namespace andyx::server
