#include "storage/background_rate.h"

#include <algorithm>

namespace andyx::storage {
namespace {

constexpr std::chrono::milliseconds kRateSample{100};
constexpr std::chrono::seconds kProducersPaused{1};
constexpr std::chrono::milliseconds kMaxRateDebt{500};
// Commits are slow above this multiple of their usual wait. The margin covers scheduling noise.
constexpr double kSlowCommitFactor = 1.5, kSlowCommitMarginUs = 1'000;
constexpr double kRateDecrease = 0.7, kRateIncrease = 1.1;
constexpr double kUsualWaitWeight = 0.1;

}  // namespace

void BackgroundRate::count_commit(Duration waited, Duration now) {
  if (now - sample_.began >= kRateSample) {
    adapt();
    sample_ = {.began = now};
  }
  sample_.waited += waited;
  ++sample_.commits;
  last_commit_ = now;
}

void BackgroundRate::adapt() {
  if (sample_.commits == 0) return;
  const double mean_us =
      static_cast<double>(sample_.waited.count()) / static_cast<double>(sample_.commits);
  if (usual_us_ == 0) usual_us_ = mean_us;
  const bool is_slow = mean_us > (usual_us_ * kSlowCommitFactor) + kSlowCommitMarginUs;
  // A wait that the lowest rate does not prevent has another cause.
  if (!sample_.has_work || rate_ <= kMinRate || mean_us < usual_us_)
    usual_us_ += (mean_us - usual_us_) * kUsualWaitWeight;
  if (sample_.has_work && is_slow)
    rate_ = std::max(rate_ * kRateDecrease, kMinRate);
  else if (sample_.has_delayed_work)
    rate_ *= kRateIncrease;
  else  // An unused rate would permit a burst later.
    rate_ = std::clamp(kUsualRate, rate_ / kRateIncrease, rate_ * kRateIncrease);
}

BackgroundRate::Duration BackgroundRate::charge(std::uint64_t bytes, Duration worked,
                                                Duration now) {
  if (bytes == 0 || !last_commit_ || now - *last_commit_ > kProducersPaused) return {};
  const std::chrono::duration<double> cost(static_cast<double>(bytes) / rate_);
  spent_until_ = std::max(spent_until_, now - worked) + std::chrono::duration_cast<Duration>(cost);
  spent_until_ = std::min<Duration>(spent_until_, now + kMaxRateDebt);
  sample_.has_work = true;
  sample_.has_delayed_work = sample_.has_delayed_work || spent_until_ > now;
  return spent_until_;
}

}  // namespace andyx::storage
