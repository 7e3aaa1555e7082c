#include "server/api/admission.h"

#include <algorithm>

#include "server/broker/assembly/routing.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"

namespace andyx::server {
namespace {

static_assert(std::ranges::all_of(kActionRules, [](const ActionRule& rule) {
  return &rule == &rule_of(rule.action);
}));

Place place_of(const Image& image, Target target, const Resource& resource) {
  switch (target) {
    case Target::kCluster:
      return Place::cluster();
    case Target::kLevel:
      return Place::of_level(resource.path);
    case Target::kTopic:
      // An operation uses either the id or the path, so a request must not name two topics.
      assert(resource.topic == 0 || resource.path.empty());
      if (resource.topic != 0) return Place::of_topic(image, resource.topic);
      return resource.path.empty() ? Place{} : Place::of_topic(image, resource.path);
    case Target::kGroup:
      return Place::of_group(resource.path, resource.name);
    case Target::kTransaction:
      return Place::of_transaction(resource.path, resource.name);
    case Target::kSubject:
      return Place::of_subject(resource.path, resource.name);
    case Target::kNamespace:
      return Place::of_namespace(resource.path);
    case Target::kUser:  // the operation checks the user's grants, which it has to look up
      return {.path = std::string(resource.path)};
    default:
      return {};
  }
}

// A mute that names a tenant does not require the permission for the whole cluster.
Place place_of_mute(Session& session, const Resource& resource) {
  if (resource.path.empty() || session.access().permits(session, Right::kOperate, Place::cluster()))
    return Place::cluster();
  const Place tenant = Place::of_level(resource.path);
  return tenant.kind == Place::Kind::kLevel ? tenant : Place::cluster();
}

Status check_node(const Session& session) {
  if (session.is_node()) return {};
  if (session.node_id() == 0)
    return fail(ErrorCode::kUnauthorized,
                "only cluster nodes may send this request, and this connection did not "
                "specify a node id",
                "Clients must not send this request.");
  return fail(
      ErrorCode::kUnauthorized,
      "only authenticated cluster nodes may send this request, and the caller has not authenticated with cluster-secret-file or node-names",
      "Start all nodes with the same --cluster-secret-file. Nodes must authenticate even if authorization is set to report.");
}

// Returns whether `id` can belong to the producer `name`. Each open instance of a multiple producer
// has an id that only its home node knows, so any id that no single producer has is accepted.
bool is_of_producer(const Topic& topic, std::string_view name, ProducerId id) {
  const auto record = topic.producers.find(name);
  if (record && record->instance == protocol::ProducerInstance::single)
    return id == record->producer_id;
  return id != 0 && !topic.fences.find(id);
}

// A token can be restricted to one producer name and to one subscription.
Status check_bound_names(const Session& session, Action action, const Resource& resource,
                         const Topic* topic) {
  if (!session.identity()) return {};
  const IdentitySpec& spec = session.identity()->spec;
  const bool produces = rule_of(action).right == Right::kProduce;
  const std::string_view only = produces ? spec.producer : spec.subscription;
  if (only.empty()) return {};
  bool matches = true;
  if (action == Action::kProducerOpen || action == Action::kSubscribe ||
      action == Action::kGroupConsume || action == Action::kTransactionWrite) {
    matches = resource.name == only;
  } else if (action == Action::kProduce && topic != nullptr) {
    matches = is_of_producer(*topic, only, resource.id);
  } else if (action == Action::kStreamOpen && topic != nullptr) {
    const auto subscription = topic->subscriptions.find(only);
    matches = subscription && subscription->id == resource.id;
  } else if (action == Action::kFetch && topic != nullptr) {
    // A fetch names no group and can start anywhere. That gives the token nothing new only if it
    // could also create its subscription at the earliest offset.
    matches = !topic->subscriptions.find(only) && topic->effective.subscription_auto_create;
  } else if (action == Action::kRead || action == Action::kKeyRead ||
             action == Action::kTopicCancel) {
    matches = false;
  }
  if (matches) return {};
  return fail(ErrorCode::kUnauthorized,
              spec.name + " is restricted to the " + (produces ? "producer " : "subscription ") +
                  std::string(only),
              "Use that name, or use credentials without this restriction.");
}

// A tenant's quotas apply to messages only, so that its producers cannot lock out its
// administrators. A rejected request does not use up the quotas of the tenant that it names.
const Place& charged_place(const ActionRule& rule, const Place* place, bool authorized) {
  static const Place nowhere;
  const bool has_messages = rule.right == Right::kProduce || rule.right == Right::kConsume ||
                            rule.action == Action::kMirrorAppend;
  return authorized && has_messages ? *place : nowhere;
}

Status charge_quotas(Usage& usage, const ActionRule& rule, const Place& place, std::size_t bytes) {
  Status entered = usage.enter(place);
  if (!entered || !rule.waits) return entered;
  if (usage.waits()) {
    return fail(ErrorCode::kOverloaded, "the request is throttled by " + usage.why(),
                "Send it again in " + std::to_string(usage.wait_ms()) +
                    " ms, or ask an administrator to raise the quota.");
  }
  usage.take_request(place, bytes);
  return {};
}

void audit(const Session& session, const ActionRule& rule, const Resource& resource,
           const Place& place, const Status& outcome) {
  std::string change;
  for (const auto& [key, value] : resource.settings)
    change += (change.empty() ? "" : " ") + key + '=' + value;
  std::string on = place.topic ? place.topic->name.path() : place.path;
  if (place.kind == Place::Kind::kGroup || place.kind == Place::Kind::kTransaction ||
      place.kind == Place::Kind::kSubject)
    on += '/' + place.group;
  tell_audit(session, rule.name, on, outcome, change);
}

Status check_client(Session& session, const ActionRule& rule, const Resource& resource) {
  const Node& node = session.loop().node();
  const Access& access = session.access();
  // The console and andyx-cli poll the status of backups. A mirror is audited like a producer.
  const bool changes = (rule.right == Right::kAdminister && rule.action != Action::kMirrorAppend) ||
                       rule.action == Action::kSchemaRegister ||
                       (rule.right == Right::kOperate && rule.action != Action::kBackupStatus);
  const bool audited = node.audit && (changes || node.config.access.audit_data);
  const bool counted = session.usage().counts();
  if (!access.checks() && !audited && !counted) return {};

  const Place place = rule.action == Action::kProblemMute
                          ? place_of_mute(session, resource)
                          : place_of(session.image(), rule.target, resource);
  Status outcome;
  if (access.checks()) {
    outcome = access.check(session, permission_for(rule.action), place,
                           check_bound_names(session, rule.action, resource, place.topic.get()));
  }
  if (counted && rule.action != Action::kMetrics) {
    Status charged = charge_quotas(
        session.usage(), rule, charged_place(rule, &place, outcome.has_value()), resource.bytes);
    if (!charged && outcome) return charged;
  }
  // The operations on users record their own outcome, after they have checked the grants.
  if (!outcome || (audited && rule.target != Target::kUser))
    audit(session, rule, resource, place, outcome);
  return outcome;
}

bool is_write(const ActionRule& rule) {
  return rule.right == Right::kProduce || rule.right == Right::kAdminister ||
         (rule.right == Right::kOperate && rule.action != Action::kMetadataBackup &&
          rule.action != Action::kDiagnostics && rule.action != Action::kBackupStatus &&
          rule.action != Action::kBackupList);
}

// Returns whether outdated metadata would make the response look as if something had been lost.
bool reports_absence(const Image& image, Action action, const Resource& resource) {
  switch (action) {
    case Action::kTopicList:
    case Action::kLevelList:
    case Action::kSubscriptionList:
    case Action::kUserList:
    case Action::kAclList:
      return true;
    case Action::kTopicCreate:
      return false;
    default:
      break;
  }
  if (rule_of(action).target != Target::kTopic) return false;
  if (resource.topic != 0) return image.find_topic(resource.topic) == nullptr;
  const auto topic = image.topic_named(resource.path);
  return !topic && topic.error().code != ErrorCode::kBadName;
}

}  // namespace

Admission::Admission(Session& session, Resource resource)
    : session_(&session),
      resource_(std::move(resource)),
      memory_(loop().node().memory.charge(MemoryKind::kRequests, resource_.bytes)) {}

CoreLoop& Admission::loop() const { return session_->loop(); }
const Image& Admission::image() const { return session_->image(); }

Status Admission::check(Session& session, Action action, const Resource& resource) {
  const ActionRule& rule = rule_of(action);
  // Other nodes are still served, because the requests in flight may be waiting for them.
  if (session.loop().draining() && session.node_id() == 0 && action != Action::kMetrics)
    return fail(ErrorCode::kShuttingDown,
                "the node is shutting down and does not accept new requests");
  if (rule.right == Right::kNode) return check_node(session);
  if (resource.topic != 0 && resource.topic == session.image().group_topic_id)
    return fail(ErrorCode::kUnknownTopic,
                "there is no topic with id " + std::to_string(resource.topic));
  if (rule.right != Right::kNone && !session.is_node()) {
    if (auto checked = check_client(session, rule, resource); !checked) return checked;
  }
  if (auto current = check_caught_up_since_start(session.loop());
      !current && reports_absence(session.image(), action, resource))
    return current;
  if (is_write(rule)) {
    if (auto held = session.loop().node().hold.reason()) return std::unexpected(std::move(*held));
  }
  return {};
}

bool is_throttled(Session& session, Action action, const Resource& resource) {
  const ActionRule& rule = rule_of(action);
  if (!rule.waits || !session.usage().counts()) return false;
  const Place named = place_of(session.image(), rule.target, resource);
  const bool authorized =
      session.access().check(session, rule.right, charged_place(rule, &named, true)).has_value();
  // If this is one connection too many, admit() reports it after the wait.
  static_cast<void>(session.usage().enter(charged_place(rule, &named, authorized)));
  return session.usage().waits();
}

Status check_topic(const Admitted<Action::kFindTopics>& admitted, std::string_view name,
                   bool for_produce) {
  Session& session = admitted.session();
  if (!session.access().checks() || session.is_node()) return {};
  const Place place = Place::of_topic(session.image(), name);
  Status may =
      session.access().check(session, for_produce ? Right::kProduce : Right::kDescribe, place);
  if (may && for_produce && !place.topic) may = session.access().check(session, kAutoCreate, place);
  if (!may) tell_audit(session, for_produce ? "produce" : "metadata", name, may);
  return may;
}

Status check_group_topic(const Admission& admitted, const std::shared_ptr<const Topic>& topic,
                         Right right) {
  Session& session = admitted.session();
  if (!session.access().checks() || session.is_node()) return {};
  return session.access().check(session, right, Place::of(topic));
}

}  // namespace andyx::server
