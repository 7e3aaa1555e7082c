// A bounded queue that serves hosts in turn, and the users of each host in turn, so that many
// requests of one host or user do not keep the others waiting. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <utility>

namespace andyx::server {

template <typename Item>
class FairQueue {
 public:
  explicit FairQueue(std::size_t capacity) : capacity_(capacity) {}

  // Adds an item. If that exceeds the capacity, removes and returns the newest item of the busiest
  // user of the busiest host.
  std::optional<Item> push(const std::string& host_name, const std::string& user_name, Item item) {
    Host& host = find_or_add(hosts_, host_name);
    find_or_add(host.users, user_name).items.push_back(std::move(item));
    ++host.count;
    if (++count_ <= capacity_) return std::nullopt;
    const auto busiest = std::ranges::max_element(hosts_, {}, &Host::count);
    const auto user = std::ranges::max_element(busiest->users, {},
                                               [](const User& one) { return one.items.size(); });
    return remove(busiest, user, std::prev(user->items.end()));
  }

  // Removes and returns the item whose turn it is, or nothing if the queue is empty.
  std::optional<Item> pop() {
    if (hosts_.empty()) return std::nullopt;
    const auto host = hosts_.begin();
    const auto user = host->users.begin();
    hosts_.splice(hosts_.end(), hosts_, host);
    host->users.splice(host->users.end(), host->users, user);
    return remove(host, user, user->items.begin());
  }

 private:
  struct User {
    std::string name;
    std::list<Item> items{};
  };
  struct Host {
    std::string name;
    std::list<User> users{};
    std::size_t count = 0;
  };

  template <typename Group>
  static Group& find_or_add(std::list<Group>& groups, const std::string& name) {
    const auto found = std::ranges::find(groups, name, &Group::name);
    return found != groups.end() ? *found : groups.emplace_back(Group{.name = name});
  }

  Item remove(typename std::list<Host>::iterator host, typename std::list<User>::iterator user,
              typename std::list<Item>::iterator at) {
    Item item = std::move(*at);
    user->items.erase(at);
    if (user->items.empty()) host->users.erase(user);
    if (--host->count == 0) hosts_.erase(host);
    --count_;
    return item;
  }

  const std::size_t capacity_;
  std::size_t count_ = 0;
  std::list<Host> hosts_;
};

}  // namespace andyx::server
