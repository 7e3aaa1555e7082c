#include "server/core/cluster/problem.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <tuple>
#include <utility>

#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/problem_mutes.h"

namespace andyx::server {
namespace {

void add_sorted(std::vector<std::uint32_t>& to, const std::vector<std::uint32_t>& more) {
  constexpr std::size_t kMaxListedPerProblem = 100;
  for (const std::uint32_t one : more) {
    const auto at = std::ranges::lower_bound(to, one);
    if (at == to.end() || *at != one) to.insert(at, one);
  }
  to.resize(std::min(to.size(), kMaxListedPerProblem));
}

std::pair<bool, bool> problem_rank(const Problem& one) {
  return {one.muted_until_us != 0, !one.is_error};
}

// Moves the first problem of each group to the front, then the second of each, and so on.
void alternate_problems(Problems& all, std::string (*group_of)(const Problem&)) {
  std::map<std::string, std::size_t> counts;
  std::multimap<std::size_t, Problem> ranked;
  for (Problem& one : all) {
    const std::size_t rank = counts[group_of(one)]++;
    ranked.emplace(rank, std::move(one));
  }
  all.clear();
  for (auto& [rank, one] : ranked) all.push_back(std::move(one));
}

// Each node counts only its part of a loss through retention, so that loss is accepted by its time.
bool has_exact_loss(const Problem& one) {
  return problem_kind(one.code).is_loss && one.code != problems::kRetentionLoss.code;
}

// Returns the end of the mutes of the problem's id and of its code, or 0 if neither applies.
TimeUs end_of_mutes(const Problem& one, const Image& image, TimeUs now_us) {
  TimeUs until_us = 0;
  for (const ProblemMute& mute : {find_mute(image, one.id()), find_mute(image, one.code)}) {
    if (mute.until_us > now_us && (mute.covers_errors || !one.is_error) &&
        (mute.fingerprint == 0 || mute.fingerprint == one.fingerprint()))
      until_us = std::max(until_us, mute.until_us);
  }
  return until_us;
}

}  // namespace

const ProblemKind& problem_kind(std::string_view code) {
  static constexpr ProblemKind kUnknown{};
  const auto* const found = std::ranges::find(problems::kAll, code, &ProblemKind::code);
  return found == problems::kAll.end() ? kUnknown : **found;
}

Problem::Problem(const ProblemKind& kind, std::string text, std::string_view specific_remedy)
    : code(kind.code),
      is_error(kind.is_error),
      summary(std::move(text)),
      remedy(specific_remedy.empty() ? kind.remedy : specific_remedy) {}

void Problem::set_topic(const Topic& affected) {
  topic = affected.name.path();
  tenant = affected.internal() ? std::string(kOperatorsOnly) : affected.name.tenant;
  topic_id = affected.internal() ? 0 : affected.id;
}

std::string Problem::id() const {
  std::string text = code;
  if (topic.empty() && subject.empty()) {
    for (const NodeId node : nodes) text += ':' + std::to_string(node);
  }
  if (!topic.empty() && topic != subject) text += ":andyx://" + topic;
  if (!subscription.empty()) text += ':' + subscription;
  if (!subject.empty()) text += ':' + subject;
  return text;
}

std::uint64_t Problem::fingerprint() const { return has_exact_loss(*this) ? messages : 0; }

Problem node_problem(const ProblemKind& kind, NodeId node, std::string_view note,
                     std::string_view detail) {
  Problem one(kind, fmt::format("node {} {}", node, note));
  one.nodes = {node};
  one.subject = detail.empty() ? fmt::to_string(node) : fmt::format("{}:{}", node, detail);
  one.tenant = kOperatorsOnly;
  return one;
}

std::string note_of_node(const Problems& all) {
  std::string note;
  for (const Problem& one : all) {
    const std::size_t name_bytes = fmt::formatted_size("node {} ", one.nodes.front());
    if (!note.empty()) note += "; ";
    note.append(one.summary, std::min(name_bytes, one.summary.size()));
  }
  return note;
}

std::string as_sentence(std::string text) {
  if (text.empty()) return text;
  text[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(text[0])));
  return text.ends_with('.') ? text : text + '.';
}

std::string_view short_topic_name(std::string_view path) {
  constexpr std::string_view kDefault = "default/default/default/";
  return path.starts_with(kDefault) ? path.substr(kDefault.size()) : path;
}

void merge_problems(Problems& all) {
  constexpr std::size_t kMaxMergedEffects = 10;
  std::map<std::string, std::size_t> positions;
  for (Problem& one : std::exchange(all, {})) {
    const auto [position, is_new] = positions.try_emplace(one.id(), all.size());
    if (is_new) {
      all.push_back(std::move(one));
      continue;
    }
    Problem& first = all[position->second];
    // Each node counts only the messages of the partitions that it leads.
    if (one.topic_id != 0 && one.messages > 0 && one.nodes != first.nodes &&
        one.summary != first.summary && first.effects.size() < kMaxMergedEffects)
      first.effects.push_back(as_sentence(one.summary));
    add_sorted(first.nodes, one.nodes);
    add_sorted(first.partitions, one.partitions);
    first.is_error = first.is_error || one.is_error;
    first.messages = std::max(first.messages, one.messages);
    if (one.since_us != 0 && (first.since_us == 0 || one.since_us < first.since_us))
      first.since_us = one.since_us;
  }
}

void apply_mutes(Problems& all, const Image& image, TimeUs now_us) {
  for (Problem& one : all) one.muted_until_us = end_of_mutes(one, image, now_us);
  std::erase_if(all, [&image](const Problem& one) {
    const std::uint64_t accepted = find_mute(image, one.id()).accepted_messages;
    return has_exact_loss(one) && accepted == one.accepted_messages();
  });
}

std::size_t limit_problems(Problems& all, std::size_t max) {
  const std::size_t removed = all.size() - std::min(all.size(), max);
  if (removed > 0) {
    std::ranges::stable_sort(all, {}, problem_rank);
    alternate_problems(all, [](const Problem& one) { return one.tenant + ':' + one.code; });
    std::ranges::stable_partition(all, [](const Problem& one) { return one.muted_until_us == 0; });
    alternate_problems(all, [](const Problem& one) { return one.tenant; });
    all.resize(max);
  }
  std::ranges::stable_sort(all, {}, problem_rank);
  return removed;
}

}  // namespace andyx::server
