// Writes metrics as Prometheus reads them: its own text format, or OpenMetrics.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/core/base/latency_histogram.h"

namespace andyx::server::metrics {

class MetricText {
 public:
  enum class Type : std::uint8_t { kCounter, kGauge, kHistogram };
  using Labels = std::vector<std::pair<std::string_view, std::string_view>>;

  explicit MetricText(bool open_metrics) : open_metrics_(open_metrics) {}

  // What follows is of it. `name` without "_total"; its unit is how it ends.
  void family(std::string_view name, Type type, std::string_view help);
  void add(double value, const Labels& labels = {});
  void add(const LatencyHistogram& histogram);

  std::string finish();
  std::string_view content_type() const;

 private:
  void line(std::string_view suffix, const Labels& labels, double value);

  const bool open_metrics_;
  std::string text_;
  std::string name_;
  Type type_ = Type::kGauge;
};

}  // namespace andyx::server::metrics
