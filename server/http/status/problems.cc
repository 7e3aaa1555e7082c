// The routes that list, mute and accept problems.
#include "server/http/status/problems.h"

#include "clients/text/show_problems.h"
#include "server/api/problems.h"
#include "server/http/input.h"

namespace andyx::server::http {
namespace {

cli::Json problem_report_json(const ProblemReport& report) {
  return cli::problems_json(client_value(client::problem_listing, report));
}

// Released versions ignore all parameters, so unknown ones are not rejected.
void show_problems(AdminCall& call) {
  call.run(list_problems, then_show(problem_report_json),
           ProblemQuery{Input::query(call.request).text("topic").value_or("")});
}

void change_mute(AdminCall& call) {
  Input body = Input::body(call.request);
  const auto duration_ms = body.number("duration_ms", 0, INT64_MAX);
  const MuteRequest request{body.text("problem").value_or(""), duration_ms.value_or(0),
                            body.flag("accept").value_or(false)};
  if (call.failed(body.finish())) return;
  if (!duration_ms && !request.accepts_loss)
    return call.respond(problem({ErrorCode::kBadArgument,
                                 "body field 'duration_ms' is required, unless 'accept' is true"}));
  call.settings = request.audited();
  call.path = MuteRequest::tenant_of(request.problem);
  call.run(mute_problem, then_continue([](AdminCall& same) {
             same.settings.clear();
             same.path.clear();
             show_problems(same);
           }),
           request);
}

}  // namespace

void respond_with_problems(AdminCall& call, cli::Json description, const std::string& topic,
                           const std::string& subscription) {
  if (call.session() == nullptr) return;
  find_visible_problems(*call.session(), {topic, true},
                        [same = call.shared_from_this(), body = std::move(description),
                         subscription](Result<ProblemReport> report) mutable {
                          if (same->failed(report)) return;
                          std::erase_if(report->problems, [&](const Problem& one) {
                            return !subscription.empty() && !one.subscription.empty() &&
                                   one.subscription != subscription;
                          });
                          body["problems"] = problem_report_json(*report).at("problems");
                          same->respond(json(body));
                        });
}

void add_problems(std::vector<Route>& routes) {
  routes.insert(routes.end(),
                {{"GET", "/api/v3/activities/problems", by_api<show_problems>,
                  "List what needs attention, with each cause reported once", "problem_topic", "",
                  "problems"},
                 {"POST", "/api/v3/activities/problems/mutes", by_api<change_mute>,
                  "Mute or unmute a problem, or accept a loss", "", "problem_mute", "problems"}});
}

}  // namespace andyx::server::http
