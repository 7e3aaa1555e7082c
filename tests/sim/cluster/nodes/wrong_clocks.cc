// The drills in which a process starts with a clock that is far ahead or behind.
#include <array>

#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/receipts.h"

namespace andyx::simulation {
namespace {

std::int64_t draw_clock_error_us(Rng& rng) {
  constexpr Time kDay = 1'440;  // in minutes
  const Time minutes = rng.between(1, rng.pick<Time>({10, kDay, 400 * kDay, 400 * kDay}));
  return static_cast<std::int64_t>(minutes * 60 * kSecond) * (rng.one_in(2) ? -1 : 1);
}

class WrongStarts {
 public:
  explicit WrongStarts(const Fault& fault) : fault_(fault) {}

  void run() {
    // Append times never fall, so a clock that is behind does the most harm to an empty log.
    if (rng_.one_in(2)) receipts_.keep_writing();
    const std::int64_t error_us = draw_clock_error_us(rng_);
    const Content first = draw_content();
    const Content second = rng_.one_in(3) ? first : draw_content();
    // The node can return to the same state twice, unless its disk is replaced in between.
    std::function<void()> restore_first = snapshot_for(first), restore_second;
    if (first != Content::kEmpty) restore_second = snapshot_for(second);
    restart(error_us, first, restore_first);
    if (first == Content::kEmpty) restore_second = snapshot_for(second);
    restart(rng_.one_in(2) ? error_us : 0, second, restore_second);
    victim_.set_clock_error_us(0);
    receipts_.finish();
  }

 private:
  enum class Content : std::uint8_t { kIntact, kOutdated, kEmpty };

  Content draw_content() {
    return is_redundant_ ? static_cast<Content>(rng_.below(3)) : Content::kIntact;
  }

  std::function<void()> snapshot_for(Content content) {
    if (content != Content::kOutdated) return {};
    auto restore = victim_.disk().snapshot(Disk::Extent::kNode);
    sleep(kSnapshotMargin);
    return restore;
  }

  // Restarts the victim alone, or while another node is absent, or after all have lost power.
  void restart(std::int64_t error_us, Content content, const std::function<void()>& restore) {
    constexpr std::array kContents{"intact", "outdated", "empty"};
    std::vector<Machine*> others = shuffled_members(fault_);
    std::erase(others, &victim_);
    const std::size_t running = others.size();
    others.resize(rng_.pick<std::size_t>({0, 1, running, running}));
    milestone("{}: {} starts with an {} disk and a clock that is off by {} s; {} others are down",
              fault_.name, victim_.host(), kContents.at(std::to_underlying(content)),
              error_us / 1'000'000, others.size());
    fault_.logs.check();  // a node that crashes takes its committed offsets with it
    victim_.cut_power();
    for (Machine* other : others) other->cut_power();
    victim_.set_clock_error_us(error_us);
    if (content == Content::kOutdated) {
      fault_.logs.excuse_outdated(victim_.id());
      restore();
    } else if (content == Content::kEmpty) {
      fault_.logs.excuse_disk(victim_.id());
      victim_.disk().wipe();
    }
    sleep(rng_.below(3 * kSecond));
    victim_.release();
    receipts_.keep_writing();
    for (Machine* other : others) {
      if (other == others.back()) stay_absent(*other, content == Content::kIntact && running > 2);
      sleep(rng_.below(kSecond));
      other->release();
    }
    fault_.cluster.disturb();
    fault_.cluster.await("not-rejoined", [this] { return fault_.cluster.why_unhealthy(); });
    fault_.logs.await_caught_up(victim_.id());
    receipts_.await_writes("no-progress");
  }

  // Two right clocks outvote the wrong one. With fewer, no length of time confirms a clock.
  void stay_absent(const Machine& node, bool has_two_right_clocks) {
    milestone("{}: {} is absent", fault_.name, node.host());
    if (has_two_right_clocks && is_redundant_) return receipts_.await_writes("operator-needed");
    const bool is_long = rng_.one_in(12);
    fault_.clients.set_idle(is_long);
    sleep(is_long ? 150 * kSecond : rng_.between(2 * kSecond, 20 * kSecond));
    fault_.clients.set_idle(false);
  }

  const Fault& fault_;
  Rng& rng_ = fault_.rng;
  Receipts receipts_{User(fault_.clients.native_addresses())};
  const bool is_redundant_ = commits_on_two_disks(fault_.cluster);
  Machine& victim_ = fault_.victim();
};

}  // namespace

bool start_with_wrong_clock(const Fault& fault) {
  WrongStarts(fault).run();
  return true;
}

bool produce_with_wrong_clock(const Fault& fault) {
  Receipts receipts{User(fault.clients.native_addresses())};
  const std::int64_t error_us = draw_clock_error_us(fault.rng);
  milestone("{}: it is off by {} s", fault.name, error_us / 1'000'000);
  const Process* const producer = &Process::start("wrong-clock-producer", [&] {
    current_process()->set_wall_clock_error_us(error_us);
    receipts.await_writes("no-progress");
  });
  while (producer->is_alive()) sleep(100 * kMs);
  receipts.finish();
  return true;
}

}  // namespace andyx::simulation
