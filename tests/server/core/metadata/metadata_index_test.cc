#include <doctest/doctest.h>

#include <map>
#include <random>
#include <set>
#include <vector>

#include "server/core/metadata/shared_index.h"
#include "tests/seed.h"

namespace andyx::server {
namespace {

struct Item {
  int key = 0;
  std::uint64_t value = 0;
};
std::uint64_t hash_content(const Item& item) {
  return (static_cast<std::uint64_t>(item.key) * 1'000'003) ^ (item.value * 7'919);
}
struct ByKey {
  static int key(const Item& item) { return item.key; }
};
using Index = SharedIndex<Item, ByKey>;

void check_same(const Index& index, const std::map<int, std::uint64_t>& model) {
  REQUIRE(index.size() == model.size());
  auto expected = model.begin();
  std::uint64_t sum = 0;
  for (const Item& item : index) {
    REQUIRE(expected != model.end());
    CHECK(item.key == expected->first);
    CHECK(item.value == expected->second);
    sum += hash_content(item);
    ++expected;
  }
  CHECK(expected == model.end());
  CHECK(index.content_hash() == sum);
}

TEST_CASE("the difference of two indexes names exactly the keys that changed, in order") {
  const auto seed = andyx::test::printed_seed();
  std::mt19937 random(seed);
  Index index;
  for (int round = 0; round < 200; ++round) {
    const Index before = index;
    std::set<int> touched;
    for (auto changes = random() % (round % 10 == 0 ? 400 : 4); changes > 0; --changes) {
      const int key = static_cast<int>(random() % 2'000);
      if (random() % 3 != 0)
        index.put(std::make_shared<const Item>(Item{key, random()}));
      else
        index.erase(key);
      touched.insert(key);
    }
    std::erase_if(touched, [&](int key) { return before.find(key) == index.find(key); });
    std::vector<int> visited;
    Index::each_difference(before, index, [&](const auto& was, const auto& is) {
      const int key = (was ? was : is)->key;
      CHECK(was == before.find(key));
      CHECK(is == index.find(key));
      visited.push_back(key);
    });
    REQUIRE(visited == std::vector<int>(touched.begin(), touched.end()));
  }
}

TEST_CASE(
    "an index behaves as a map through random puts and erases, and its copies do not change") {
  const auto seed = andyx::test::printed_seed();
  std::mt19937 random(seed);
  Index index;
  std::map<int, std::uint64_t> model;
  std::vector<std::pair<Index, std::map<int, std::uint64_t>>> copies;
  for (int step = 0; step < 20'000; ++step) {
    const int key = static_cast<int>(random() % 3'000);
    if (random() % 3 != 0) {
      const std::uint64_t value = random();
      index.put(std::make_shared<const Item>(Item{key, value}));
      model[key] = value;
    } else {
      CHECK(index.erase(key) == (model.erase(key) == 1));
    }
    if (step % 4'000 == 0) copies.emplace_back(index, model);
  }
  check_same(index, model);
  for (const auto& [copy, copied_model] : copies) check_same(copy, copied_model);
  for (int key = 0; key < 3'000; ++key) {
    const auto found = index.find(key);
    CHECK((found != nullptr) == model.contains(key));
    const auto at = index.lower_bound(key);
    const auto expected = model.lower_bound(key);
    REQUIRE((at == index.end()) == (expected == model.end()));
    if (expected != model.end()) CHECK(at->key == expected->first);
  }
  for (int key = 0; key < 3'000; ++key) index.erase(key);
  CHECK(index.empty());
  CHECK(index.content_hash() == 0);
}

TEST_CASE("an index from sorted items equals one of single puts, and takes more") {
  for (const int count : {0, 1, 95, 96, 97, 1'000}) {
    std::vector<Index::Item> items;
    std::map<int, std::uint64_t> model;
    for (int key = 0; key < count; ++key) {
      items.push_back(std::make_shared<const Item>(Item{2 * key, 5}));
      model[2 * key] = 5;
    }
    Index index = Index::from_sorted(items);
    check_same(index, model);
    for (int key = 0; key < count; ++key) {
      index.put(std::make_shared<const Item>(Item{2 * key + 1, 6}));
      model[2 * key + 1] = 6;
    }
    check_same(index, model);
  }
}

}  // namespace
}  // namespace andyx::server
