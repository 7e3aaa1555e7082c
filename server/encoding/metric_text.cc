#include "server/encoding/metric_text.h"

#include <charconv>
#include <cmath>
#include <utility>

namespace andyx::server::metrics {
namespace {

constexpr std::string_view kUnits[] = {"seconds", "bytes", "messages"};

std::string_view type_name(MetricText::Type type) {
  switch (type) {
    case MetricText::Type::kCounter:
      return "counter";
    case MetricText::Type::kHistogram:
      return "histogram";
    default:
      return "gauge";
  }
}

void append_number(std::string& text, double value) {
  if (std::isinf(value)) {
    text += value > 0 ? "+Inf" : "-Inf";
    return;
  }
  char buffer[32];
  text.append(buffer, std::to_chars(buffer, buffer + sizeof buffer, value).ptr);
}

// OpenMetrics requires canonical numbers, such as 5e-05, 0.0001 or 1.0. Prometheus' own format
// keeps the shortest form, which existing queries name.
std::string bucket_bound(double seconds, bool canonical) {
  if (!canonical) {
    std::string shortest;
    append_number(shortest, seconds);
    return shortest;
  }
  char buffer[32];
  const std::string text(
      buffer,
      std::to_chars(buffer, buffer + sizeof buffer, seconds, std::chars_format::general).ptr);
  return text.find_first_of(".e") == std::string::npos ? text + ".0" : text;
}

void append_escaped(std::string& text, std::string_view value) {
  for (const char c : value) {
    if (c == '\n') {
      text += "\\n";
      continue;
    }
    if (c == '\\' || c == '"') text += '\\';
    text += c;
  }
}

}  // namespace

void MetricText::family(std::string_view name, Type type, std::string_view help) {
  name_ = name;
  type_ = type;
  // Prometheus' own format has the name of the samples here, OpenMetrics that of the family.
  const std::string shown = name_ + (type == Type::kCounter && !open_metrics_ ? "_total" : "");
  text_.append("# HELP ").append(shown).append(" ").append(help).append("\n# TYPE ");
  text_.append(shown).append(" ").append(type_name(type)).append("\n");
  for (const std::string_view unit : kUnits) {
    if (open_metrics_ && name_.ends_with("_" + std::string(unit)))
      text_.append("# UNIT ").append(name_).append(" ").append(unit).append("\n");
  }
}

void MetricText::add(double value, const Labels& labels) {
  line(type_ == Type::kCounter ? "_total" : "", labels, value);
}

void MetricText::add(const LatencyHistogram& histogram) {
  std::uint64_t sofar = 0;
  for (std::size_t i = 0; i < histogram.counts().size(); ++i) {
    sofar += histogram.counts()[i];
    const std::string bound =
        i < LatencyHistogram::kBoundsUs.size()
            ? bucket_bound(LatencyHistogram::kBoundsUs[i] / 1e6, open_metrics_)
            : "+Inf";
    line("_bucket", {{"le", bound}}, static_cast<double>(sofar));
  }
  line("_sum", {}, static_cast<double>(histogram.sum_us()) / 1e6);
  line("_count", {}, static_cast<double>(sofar));
}

void MetricText::line(std::string_view suffix, const Labels& labels, double value) {
  text_.append(name_).append(suffix);
  char before = '{';
  for (const auto& [name, text] : labels) {
    text_ += std::exchange(before, ',');
    text_.append(name).append("=\"");
    append_escaped(text_, text);
    text_ += '"';
  }
  if (!labels.empty()) text_ += '}';
  text_ += ' ';
  append_number(text_, value);
  text_ += '\n';
}

std::string MetricText::finish() {
  if (open_metrics_) text_ += "# EOF\n";
  return std::move(text_);
}

std::string_view MetricText::content_type() const {
  return open_metrics_ ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                       : "text/plain; version=0.0.4; charset=utf-8";
}

}  // namespace andyx::server::metrics
