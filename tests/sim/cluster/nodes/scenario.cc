#include "tests/sim/cluster/scenario.h"

#include <algorithm>

#include "protocol/net/threads.h"
#include "tests/sim/cluster/kafka/main_probe.h"
#include "tests/sim/cluster/nodes/choices.h"
#include "tests/sim/cluster/nodes/coordinator_checker.h"
#include "tests/sim/cluster/nodes/disaster.h"
#include "tests/sim/cluster/nodes/image_checker.h"

namespace andyx::simulation {
namespace {

class Scenario {
 public:
  explicit Scenario(Choices choices) : choices_(std::move(choices)) {}
  void run(Time duration);

 private:
  using Timing = FaultKind::Timing;

  bool is_faulty() const { return choices_.plan.profile == Profile::kFaulty; }
  void keep_checking();
  void inject_faults(Time duration);
  FaultKind* draw_fault();
  void inject(const FaultKind& kind);
  void inject_each(Timing timing);
  void recover();
  // Returns the codes of the problems that this run can cause, and that outlast it.
  std::vector<std::string_view> lasting_problems() const;

  Choices choices_;
  Rng rng_ = random_stream("faults");
  Cluster cluster_{choices_.plan};
  Clients clients_{choices_.plan, cluster_};
  LogChecker logs_{cluster_};
  std::optional<Operator> operator_;
  std::vector<std::unique_ptr<Workload>> workloads_;
  std::vector<net::Thread> faults_;
  bool is_in_procedure_ = false, is_lost_ = false;
};

std::vector<std::string_view> Scenario::lasting_problems() const {
  const auto has_feature = [this](std::string_view name) {
    return std::ranges::count(choices_.plan.features, name) > 0;
  };
  const auto has_workload = [this](std::string_view name) {
    return std::ranges::count(choices_.workloads, name, &WorkloadKind::name) > 0;
  };
  std::vector<std::string_view> codes;
  // Producers use the previous setting until they refresh their metadata.
  if (has_feature("partitioners")) codes.emplace_back("partitioner_mismatch");
  // The feature turns deduplication off while its producers send ids.
  if (has_feature("message-ids")) codes.emplace_back("message_ids_ignored");
  // Only these workloads use acks main. A failed main can lose its disk or its replica.
  if (is_faulty() && (has_workload("weak-acks") || has_workload("kafka-log")))
    codes.emplace_back("messages_at_risk");
  return codes;
}

void Scenario::run(Time duration) {
  if (!is_faulty()) forbid_lost_nodes(cluster_);
  net::Thread([this] { keep_checking(); }).detach();
  operator_.emplace(cluster_).await_health();
  if (choices_.plan.has_object_store && !rng_.one_in(4)) operator_->tier_all_topics();
  for (const WorkloadKind& kind : choices_.workloads) {
    count(fmt::format("workload.{}", kind.name));
    workloads_.emplace_back(kind.create(clients_))->start();
  }
  if (choices_.plan.probes_mains) operator_->create_topic(kafka::kProbedTopic, 1);
  milestone("the workloads have started");
  const server::Position with_topics = cluster_.image()->position;
  // Slower disks are not a fault, but they prolong every hand-over.
  if (choices_.plan.profile == Profile::kPlanned && rng_.one_in(2)) {
    for (const Machine& machine : cluster_.machines())
      machine.disk().slow_down(rng_.between(10 * kMs, 100 * kMs));
  }
  clients_.require_steady_progress(!is_faulty());
  inject_faults(duration);
  recover();
  clients_.await_progress(true);
  inject_each(Timing::kLasting);
  clients_.await_progress(true);
  clients_.require_steady_progress(false);

  milestone("the workloads finish");
  for (const auto& workload : workloads_) workload->finish();
  for (Process* process : clients_.processes()) process->kill();
  cluster_.await("replicas-differ", [this] { return logs_.find_difference(); });
  cluster_.await("leaked-log", [this] { return logs_.find_leak(); });
  operator_->await_no_problems(choices_.plan.features.empty() || workloads_.size() > 1,
                               lasting_problems());
  inject_each(Timing::kFinal);
  operator_->change_metadata();
  const auto disaster = std::ranges::find(choices_.faults, Timing::kDisaster, &FaultKind::timing);
  if (disaster == choices_.faults.end()) return;
  inject(*disaster);
  is_lost_ = true;
  check_restores(cluster_, clients_, with_topics, workloads_);
}

void Scenario::keep_checking() {
  Rng rng = random_stream("checks");
  CoordinatorChecker coordinators;
  for (auto earlier = cluster_.image(); !is_lost_; sleep(rng.between(kMs, 40 * kMs))) {
    const auto image = cluster_.image();
    if (image == earlier && !rng.one_in(5)) continue;
    if (image != earlier) check_image(*std::exchange(earlier, image), *image, logs_.excused());
    logs_.check();
    coordinators.check(cluster_);
    clients_.check();
  }
}

// The time that a fault needs the cluster for itself does not count.
void Scenario::inject_faults(Time duration) {
  for (Time elapsed = 0; elapsed < duration;) {
    clients_.set_has_faults(is_faulty());
    // Faults come in bursts, between which the clients can get something done.
    const Time gap = rng_.below(rng_.one_in(3) ? 7 * kSecond : 800 * kMs);
    sleep(gap);
    elapsed += gap;
    FaultKind* const kind = draw_fault();
    if (kind == nullptr) continue;
    --kind->limit;
    if (kind->timing >= Timing::kFromHealthy) recover();
    if (kind->is_procedure()) is_in_procedure_ = true;
    faults_.emplace_back([this, kind] { inject(*kind); });
    if (kind->timing == Timing::kAlone) faults_.clear();
  }
}

FaultKind* Scenario::draw_fault() {
  std::vector<FaultKind*> possible;
  for (FaultKind& kind : choices_.faults) {
    if (kind.limit == 0 || kind.timing >= Timing::kLasting) continue;
    if (kind.timing != Timing::kProcedure || !is_in_procedure_) possible.push_back(&kind);
  }
  return possible.empty() ? nullptr : rng_.pick(possible);
}

void Scenario::inject(const FaultKind& kind) {
  logs_.check();  // a node that is killed takes its committed offsets with it
  cluster_.disturb();
  const bool is_lasting = kind.timing == Timing::kLasting;
  if (kind.run({cluster_, clients_, *operator_, logs_, rng_, kind.name, is_lasting}))
    count(fmt::format("fault.{}", kind.name));
  cluster_.disturb();
  if (kind.is_procedure()) is_in_procedure_ = false;
}

void Scenario::inject_each(Timing timing) {
  for (const FaultKind& kind : choices_.faults) {
    if (kind.timing != timing) continue;
    inject(kind);
    recover();
  }
}

void Scenario::recover() {
  faults_.clear();  // waits for their ends
  clients_.set_has_faults(false);
  operator_->await_health();
  while (operator_->end_late_drains()) operator_->await_health();
  milestone("the cluster is healthy");
}

}  // namespace

void run_scenario(const ScenarioOptions& options) {
  // Threads that never end refer to it.
  static auto* const scenario = new Scenario(choose_run(options));
  scenario->run(options.seconds * kSecond);
}

}  // namespace andyx::simulation
