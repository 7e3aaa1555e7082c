#include "server/broker/source/fair_turns.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace andyx::server {

// A task can own other turns, so none is posted or destroyed while the mutex is held.
struct FairTurns::State {
  struct Waiter {
    net::Loop* loop = nullptr;
    net::Task task;
  };
  struct Reader {
    std::size_t held = 0;
    std::map<std::uint64_t, Waiter> waiting;  // by ticket
  };
  using Readers = std::map<std::uint64_t, Reader>;

  void grant_and_unlock(std::unique_lock<std::mutex>& lock) {
    std::vector<Waiter> granted;
    for (auto& [tenant, readers] : tenants) {
      const std::size_t share = std::max<std::size_t>(total / tenants.size() / readers.size(), 1);
      for (auto& [id, reader] : readers) {
        for (; reader.held < share && !reader.waiting.empty(); ++reader.held) {
          granted.push_back(std::move(reader.waiting.begin()->second));
          reader.waiting.erase(reader.waiting.begin());
        }
      }
    }
    lock.unlock();
    for (Waiter& waiter : granted) waiter.loop->post(std::move(waiter.task));
  }

  std::mutex mutex;
  std::size_t total = 0;
  std::uint64_t tickets = 0;
  std::map<std::string, Readers> tenants;  // only those with a turn or a request
  bool is_stopped = false;
};

struct FairTurns::Turn {
  Turn() = default;
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

  ~Turn() {
    std::unique_lock lock(state->mutex);
    if (state->is_stopped) return;
    State::Readers& readers = state->tenants.at(tenant);
    State::Reader& own = readers.at(reader);
    const auto withdrawn = own.waiting.extract(ticket);
    if (withdrawn.empty()) --own.held;
    if (own.held == 0 && own.waiting.empty()) readers.erase(reader);
    if (readers.empty()) state->tenants.erase(tenant);
    state->grant_and_unlock(lock);
  }

  std::shared_ptr<State> state;
  std::string tenant;
  std::uint64_t reader = 0, ticket = 0;
};

FairTurns::FairTurns(std::size_t total) : state_(std::make_shared<State>()) {
  state_->total = total;
}

std::shared_ptr<FairTurns::Turn> FairTurns::request(const std::string& tenant, std::uint64_t reader,
                                                    net::Loop& loop, net::Task granted) {
  auto turn = std::make_shared<Turn>();
  turn->state = state_;
  turn->tenant = tenant;
  turn->reader = reader;
  net::Task task = [weak = std::weak_ptr(turn), granted = std::move(granted)]() mutable {
    if (!weak.expired()) granted();
  };
  std::unique_lock lock(state_->mutex);
  if (state_->is_stopped) return turn;
  turn->ticket = ++state_->tickets;
  state_->tenants[tenant][reader].waiting[turn->ticket] = {&loop, std::move(task)};
  state_->grant_and_unlock(lock);
  return turn;
}

std::size_t FairTurns::demand(const std::string& tenant) const {
  const std::scoped_lock lock(state_->mutex);
  const auto found = state_->tenants.find(tenant);
  if (found == state_->tenants.end()) return 0;
  std::size_t turns = 0;
  for (const auto& [id, reader] : found->second) turns += reader.held + reader.waiting.size();
  return turns;
}

void FairTurns::stop() {
  std::map<std::string, State::Readers> dropped;
  const std::scoped_lock lock(state_->mutex);
  state_->is_stopped = true;
  dropped.swap(state_->tenants);
}

}  // namespace andyx::server
