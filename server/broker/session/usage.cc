#include <fmt/format.h>

#include "server/broker/session/usage.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/client_quotas.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {
namespace {

constexpr std::size_t kTenantsRemembered = 1'000;

std::string_view tenant_of(const Place& place) {
  if (place.topic) return place.topic->name.tenant;
  if (place.kind != Place::Kind::kLevel) return {};
  return std::string_view(place.path).substr(0, place.path.find('/'));
}

}  // namespace

// ---- Shares ----

void Usage::Share::set(std::shared_ptr<Allowance> allowance) {
  if (allowance == allowance_) return;
  if (std::exchange(connected_, false)) allowance_->disconnect();
  allowance_ = std::move(allowance);
}

Result<bool> Usage::Share::connect() {
  if (!allowance_ || connected_) return false;
  connected_ = allowance_->connect();
  if (connected_) return true;
  return fail(ErrorCode::kLimitReached,
              allowance_->text_of(quota_of(&Quotas::connections)) +
                  ": the connection quota has been reached on this node",
              "Close unused connections, or ask an administrator to raise the quota.");
}

void Usage::find_user() {
  const auto& identity = session_.identity();
  if (!identity) return user_.set(nullptr);
  const IdentitySpec& spec = identity->spec;
  std::string owner = (spec.token ? "token " : "user ") + spec.name;
  // A provider's subject must not use or change the quota of a password user with the same name.
  if (!session_.speaker().roles.empty()) {
    const auto local = session_.image().identities.find(std::string_view(spec.name));
    if (local && local->spec.verifier.iterations != 0) owner.insert(0, "external ");
  }
  user_.set(session_.loop().node().allowances.find(owner, spec.quotas));
}

void Usage::set_kafka_client(std::string_view client_id, std::string_view name_space) {
  if (client_id == client_id_ && !listener_namespace_.empty()) return;
  client_id_ = client_id;
  listener_namespace_ = name_space;
  find_client_quotas();
}

// Clients choose their ids, so those of different namespaces never share an allowance.
void Usage::find_client_quotas() {
  if (listener_namespace_.empty()) return;
  const auto& identity = session_.identity();
  const std::string user = identity ? identity->spec.name : "ANONYMOUS";
  const std::string_view own_namespace = user_namespace(session_);
  const std::array shares{&client_in_, &client_out_, &client_requests_};
  for (std::size_t i = 0; i < shares.size(); ++i) {
    const ClientQuotaKey& key = kClientQuotaKeys[i];
    const auto found = find_client_quota(session_.image(), key, user,
                                         identity ? identity->spec.quotas : Quotas{}, client_id_);
    if (!found) {
      shares[i]->set(nullptr);
      continue;
    }
    Quotas quotas;
    quotas.*key.member = found->limit;
    const std::string owner =
        fmt::format("{}{}in {} ({})", found->is_per_user ? "user " + user + ' ' : "",
                    found->is_per_client ? "client " + percent_encoded(client_id_) + ' ' : "",
                    own_namespace.empty() ? listener_namespace_ : own_namespace, key.name);
    shares[i]->set(session_.loop().node().allowances.find(owner, quotas));
  }
}

void Usage::find_tenant(const std::string& name, Share& share) const {
  const auto tenant = session_.image().scopes.find(LevelPath{Level::kTenant, name});
  share.set(tenant ? session_.loop().node().allowances.find("tenant " + name,
                                                            quotas_of(tenant->own.values))
                   : nullptr);
}

Usage::Share& Usage::share_of(std::string_view tenant) {
  if (const auto found = tenants_.find(tenant); found != tenants_.end()) return found->second;
  if (tenants_.size() >= kTenantsRemembered)
    std::erase_if(tenants_, [](const auto& entry) { return entry.second.allowance() == nullptr; });
  const std::string name(tenant);
  Share& share = tenants_[name];
  find_tenant(name, share);
  return share;
}

void Usage::changed() {
  find_user();
  find_client_quotas();
  bool holds = std::ranges::any_of(shares_of({}), [&](const Share* share) {
    return share != nullptr && share->allowance() == waits_for_;
  });
  for (auto& [name, share] : tenants_) {
    find_tenant(name, share);
    holds = holds || share.allowance() == waits_for_;
  }
  if (!holds) until_ns_ = 0;
}

// ---- Counting ----

bool Usage::counts() const {
  return !session_.is_node() &&
         (user_.allowance() || client_in_.allowance() || client_out_.allowance() ||
          client_requests_.allowance() || session_.access().tenants_have_quotas());
}

void Usage::use(const Share& share, std::uint64_t Quotas::* what, std::uint64_t amount) {
  if (!share.allowance()) return;
  const std::uint64_t now_ns = net::monotonic_ns();
  const Allowance::Wait wait = share.allowance()->use(what, amount, now_ns);
  if (wait.until_ns <= std::max(now_ns, until_ns_)) return;
  until_ns_ = wait.until_ns;
  waits_for_ = share.allowance();
  quota_ = wait.quota;
  if (waits_for_->not_said_lately(now_ns))
    log::info("client throttled", {{"quota", why()}, {"peer", session_.peer()}});
}

std::array<Usage::Share*, 5> Usage::shares_of(const Place& place) {
  const std::string_view tenant = tenant_of(place);
  return {&user_, &client_in_, &client_out_, &client_requests_,
          tenant.empty() ? nullptr : &share_of(tenant)};
}

// What others have used before it came it waits for, too: who connects again gets no more by that.
Status Usage::enter(const Place& place) {
  for (Share* share : shares_of(place)) {
    if (share == nullptr) continue;
    const auto is_new = is_connection_ ? share->connect() : Result<bool>(true);
    if (!is_new) return std::unexpected(is_new.error());
    if (!*is_new) continue;
    for (const QuotaKey& quota : kQuotaKeys) use(*share, quota.member, 0);
  }
  return {};
}

void Usage::take_request(const Place& place, std::size_t bytes) {
  for (const Share* share : shares_of(place)) {
    if (share == nullptr) continue;
    use(*share, &Quotas::requests, 1);
    use(*share, &Quotas::bytes_in, bytes);
  }
}

void Usage::take_group_request(std::string_view name_space, bool waits,
                               std::move_only_function<void()> start) {
  if (!counts()) return start();
  std::uint64_t until_ns = 0;
  for (const Share* share : {&user_, &client_requests_, &share_of(tenant_in(name_space))}) {
    use(*share, &Quotas::requests, 1);
    if (share->allowance())
      until_ns = std::max(until_ns, share->allowance()->paid_ns(quota_of(&Quotas::requests)));
  }
  const std::uint64_t now_ns = net::monotonic_ns();
  if (!waits || until_ns <= now_ns) return start();
  assert(!waiting_group_request_);
  waiting_group_request_ = std::make_shared<std::move_only_function<void()>>(std::move(start));
  CoreLoop& loop = session_.loop();
  loop.deadlines().add(loop.net_loop().now_ms() + (until_ns - now_ns) / 1'000'000,
                       std::shared_ptr<bool>(waiting_group_request_, nullptr),
                       [this] { (*std::exchange(waiting_group_request_, nullptr))(); });
}

void Usage::take_answer(TopicId topic, std::size_t bytes) {
  if (!counts()) return;
  use(user_, &Quotas::bytes_out, bytes);
  use(client_out_, &Quotas::bytes_out, bytes);
  if (topic == 0 || !session_.access().tenants_have_quotas()) return;
  if (const auto found = session_.image().find_topic(topic))
    use(share_of(found->name.tenant), &Quotas::bytes_out, bytes);
}

// ---- Waiting ----

bool Usage::exceeded() {
  if (until_ns_ == 0) return false;
  // Another quota has been set since.
  until_ns_ = std::min(until_ns_, waits_for_->paid_ns(*quota_));
  if (net::monotonic_ns() >= until_ns_) until_ns_ = 0;
  return until_ns_ != 0;
}

std::uint64_t Usage::wait_ms() const {
  const std::uint64_t now_ns = net::monotonic_ns();
  return until_ns_ <= now_ns ? 0 : (until_ns_ - now_ns) / 1'000'000 + 1;
}

std::string Usage::why() const { return waits_for_ ? waits_for_->text_of(*quota_) : ""; }

}  // namespace andyx::server
