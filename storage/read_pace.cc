#include "storage/read_pace.h"

#include <algorithm>
#include <thread>

#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

constexpr std::chrono::milliseconds kReadSample{100};
constexpr std::chrono::seconds kCommitsStopped{1};
// A step has the bytes of this time, and readers that are late can make up for this much.
constexpr std::chrono::milliseconds kReadStep{2}, kReadBurst{5};
// Commits are slow if they exceed both this multiple of their usual wait and this duration.
constexpr double kSlowForReadsFactor = 2;
constexpr std::chrono::milliseconds kHarmlessWait{5};
// Beside reads, only such commits lower the usual wait. It would otherwise drift to the shortest.
constexpr double kClearlyFaster = 1.5;
constexpr double kSampleWeight = 0.1;
// The rate returns quickly to near its peak, and then rises with care, because a volume hides an
// excess until its burst is used up.
constexpr double kReadRateDecrease = 0.85, kQuickIncrease = 1.15, kCarefulIncrease = 1.03;
constexpr double kNearPeak = 0.8, kPeakDecay = 0.98;
// A queue grows until the commit behind it has ended, so reads yield to an overdue one immediately.
constexpr double kOverdueFactor = 1.25, kOverdueRateShare = 0.25;

}  // namespace

void ReadPace::count_commit(Duration waited, std::uint64_t bytes, Duration now) {
  const std::scoped_lock lock(mutex_);
  running_since_ = Duration::max();
  if (now - waited - last_commit_.exchange(now) > kCommitsStopped) {
    sample_ = {.began = now - waited};
    rate_ = kUnlimitedRate;
  }
  sample_.waited += waited;
  sample_.written_bytes += bytes;
  ++sample_.commits;
  if (now - sample_.began < kReadSample) return;
  adapt(now - sample_.began);
  sample_ = {.began = now};
}

ReadPace::Seconds ReadPace::slow_wait() const {
  return std::max<Seconds>(usual_wait_ * kSlowForReadsFactor, kHarmlessWait);
}

// Consumers must be able to catch up with producers that use the whole disk.
double ReadPace::min_rate() const { return std::clamp(2 * write_rate_, kMinRate, kUnlimitedRate); }

void ReadPace::adapt(Seconds elapsed) {
  const Seconds wait = Seconds(sample_.waited) / sample_.commits;
  const double read_rate = static_cast<double>(sample_.read_bytes) / elapsed.count();
  const bool is_slow = read_rate > 0 && wait > slow_wait();
  double rate = rate_;
  // A wait that the lowest rate does not prevent has another cause.
  if (is_slow && rate <= min_rate())
    usual_wait_ = (usual_wait_ + wait) / 2;
  else if (read_rate == 0 || wait * kClearlyFaster < usual_wait_)
    usual_wait_ += (wait - usual_wait_) * kSampleWeight;

  const double write_rate = static_cast<double>(sample_.written_bytes) / elapsed.count();
  write_rate_ += (write_rate - write_rate_) * kSampleWeight;
  peak_rate_ = std::max(read_rate, peak_rate_ * kPeakDecay);
  if (is_slow)
    rate = std::min(rate, peak_rate_) * kReadRateDecrease;
  else if (rate < peak_rate_ * kNearPeak || read_rate < rate / 2)
    rate *= kQuickIncrease;
  else
    rate *= kCarefulIncrease;
  rate_ = std::clamp(rate, min_rate(), kUnlimitedRate);
}

std::uint64_t ReadPace::step_bytes(Duration now) const {
  const double rate = rate_;
  if (rate >= kUnlimitedRate || now - last_commit_.load() > kCommitsStopped) return 0;
  return std::max(static_cast<std::uint64_t>(rate * Seconds(kReadStep).count()), kMinStepBytes);
}

ReadPace::Duration ReadPace::charge(std::uint64_t bytes, Duration now) {
  const std::scoped_lock lock(mutex_);
  sample_.read_bytes += bytes;
  if (step_bytes(now) == 0) return {};
  const bool is_overdue = now - running_since_.load() > slow_wait() * kOverdueFactor;
  const double rate = std::max(rate_ * (is_overdue ? kOverdueRateShare : 1), min_rate());
  const Duration start = std::clamp<Duration>(spent_until_, now - kReadBurst, now + kMaxWait);
  spent_until_ =
      start + std::chrono::duration_cast<Duration>(Seconds(static_cast<double>(bytes) / rate));
  return std::max(start - now, Duration(0));
}

ReadPace::Duration ReadPace::await_turn(std::uint64_t bytes) {
  const Duration began(steady_us());
  const std::unique_lock turn(turn_mutex_, kMaxQueueWait);
  const Duration now(steady_us());
  const Duration delay = charge(bytes, now);
  std::this_thread::sleep_for(delay);
  const Duration waited = now - began + delay;
  if (step_bytes(now) != 0) total_wait_us_ += waited.count();
  return waited;
}

}  // namespace andyx::storage
