#include <cmath>
#include <map>

#include "clients/text/progress.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {
namespace {

Json summary(const client::TopicInfo& topic) {
  return Json{{"topic", topic_url(topic.topic)},
              {"topic_id", topic.topic_id},
              {"created", tools::format_time(topic.created_us)},
              {"partition_count", topic.partitions.size()},
              {"compacted", topic.compacted}};
}

std::string list_or_none(const std::vector<NodeId>& nodes) {
  return nodes.empty() ? "-" : number_list(nodes);
}

// How far each copy is durable: "1:500,2:498,3:?".
std::string durable_text(const client::PartitionInfo& partition) {
  std::string text;
  for (std::size_t i = 0; i < partition.replicas.size(); ++i) {
    const bool known =
        i < partition.replica_offsets.size() && partition.replica_offsets[i] != kNoOffset;
    if (i > 0) text += ',';
    text += number(partition.replicas[i]) + ':';
    text += known ? number(partition.replica_offsets[i]) : "?";
  }
  return text;
}

// In the order of the replicas; null where the main does not know.
Json replica_offsets(const client::PartitionInfo& partition) {
  Json offsets = Json::array();
  for (const Offset offset : partition.replica_offsets)
    offsets.push_back(offset == kNoOffset ? Json(nullptr) : Json(offset));
  return offsets;
}

constexpr const char* kMainOnly = "main only";

// What an ack at quorum is worth where it is less than people expect; empty: nothing to say.
std::string quorum_note(const client::PartitionInfo& partition) {
  const std::size_t members = partition.replicas.size() - partition.observers.size();
  if (members == 1 && partition.replicas.size() > 1) return kMainOnly;
  if (members > 1 && partition.min_in_sync == 1) return "may be one disk";
  return {};
}

// Explains each kind of quorum_note() on a line of its own.
std::string quorum_lines(const client::TopicInfo& topic) {
  std::map<std::string, std::vector<std::uint32_t>> noted;
  for (const client::PartitionInfo& p : topic.partitions)
    if (auto note = quorum_note(p); !note.empty()) noted[std::move(note)].push_back(p.partition);
  std::string text;
  for (const auto& [note, partitions] : noted) {
    text +=
        note == kMainOnly
            ? "note: acks quorum waits only for the main, because the other replicas are observers"
            : "note: acks quorum may wait for only one replica, because min-in-sync is 1";
    text += partitions.size() == topic.partitions.size()
                ? "\n"
                : " (" + partitions_text(partitions) + ")\n";
  }
  return text;
}

// What is missing in the table, and why: one line for each reason.
std::string missing_lines(const client::TopicInfo& topic) {
  std::map<std::string, std::vector<std::uint32_t>> by_reason;
  for (const client::PartitionInfo& p : topic.partitions) {
    if (!p.note.empty()) by_reason[p.note].push_back(p.partition);
  }
  std::string lines;
  for (const auto& [reason, partitions] : by_reason)
    lines += note_line("the offsets of " + partitions_text(partitions) + " are unknown: " + reason);
  return lines;
}

// "0..4, 7": of many, the lowest ones.
std::string lost_text(const client::PartitionInfo& partition) {
  std::string text;
  std::uint64_t named = 0;
  for (const client::OffsetRange& range : partition.lost_ranges) {
    named += range.count();
    text += text.empty() ? "" : ", ";
    text += number(range.first);
    if (range.last != range.first) text += ".." + number(range.last);
  }
  return named < partition.lost ? text + ", …" : text;
}

// What the disks have damaged: for good, and what is being fetched from other copies.
std::string damage_lines(const client::TopicInfo& topic) {
  std::string lines;
  for (const client::PartitionInfo& p : topic.partitions) {
    const std::string where = "partition " + number(p.partition) + ": ";
    if (p.lost > 0)
      lines += note_line(where + counted(p.lost, "message") + (p.lost == 1 ? " is" : " are") +
                         " lost to disk corruption, at " + (p.lost == 1 ? "offset " : "offsets ") +
                         lost_text(p));
    if (!p.damaged.empty())
      lines += note_line(
          where + (p.damaged.size() == 1 ? "the replica on node " : "the replicas on nodes ") +
          number_list(p.damaged) + (p.damaged.size() == 1 ? " has" : " have") +
          " corrupt data that has not been repaired yet");
  }
  return lines;
}

// Reports acknowledged messages that a failover discarded or that retention took from a
// dead-letter topic.
std::string deletion_lines(const client::TopicInfo& topic) {
  std::map<std::string, std::vector<std::uint32_t>> held;
  std::string lines;
  for (const client::PartitionInfo& p : topic.partitions) {
    const std::string where = "partition " + number(p.partition) + ": ";
    if (p.discarded > 0)
      lines += note_line(where + "failovers discarded up to " +
                         counted(p.discarded, "acknowledged message"));
    if (p.expired_dead_letters > 0)
      lines += note_line(where + "hard or size retention deleted " +
                         counted(p.expired_dead_letters, "unhandled dead letter"));
    if (!p.mirror.empty()) held["the mirror is " + p.mirror].push_back(p.partition);
    for (const std::string& hold : p.holds) held[hold].push_back(p.partition);
  }
  for (const auto& [hold, partitions] : held) {
    const std::size_t others = partitions.size() - 1;
    lines += note_line("partition " + number(partitions.front()) +
                       (others == 0 ? "" : " and " + counted(others, "other")) + ": " + hold);
  }
  return lines;
}

// Lists the partitions that have chunks in the object store, if there are any.
std::string chunk_lines(const client::TopicInfo& topic) {
  tools::Table table({">PARTITION", ">LOCAL-START", ">UPLOADED", ">REMOTE-BYTES"});
  bool has_chunks = false;
  for (const client::PartitionInfo& p : topic.partitions) {
    if (p.uploaded_offset == 0) continue;
    has_chunks = true;
    table.add({number(p.partition), number(p.local_start_offset), number(p.uploaded_offset),
               tools::short_bytes(static_cast<double>(p.remote_bytes))});
  }
  return has_chunks ? "\nIn the object store:\n" + table.text() : "";
}

Json lost_ranges(const client::PartitionInfo& partition) {
  Json ranges = Json::array();
  for (const client::OffsetRange& range : partition.lost_ranges)
    ranges.push_back(Json{{"first", range.first}, {"last", range.last}});
  return ranges;
}

struct Stored {
  std::uint64_t messages = 0, bytes = 0, tiered_bytes = 0;
};

// Nothing when a partition's are not known.
std::optional<Stored> stored_in(const client::TopicInfo& topic) {
  Stored stored;
  for (const client::PartitionInfo& p : topic.partitions) {
    if (!p.note.empty()) return std::nullopt;
    stored.messages += p.committed_offset - p.start_offset - p.skipped_offsets;
    stored.bytes += p.bytes;
    stored.tiered_bytes += tiered_bytes(p);
  }
  return stored;
}

std::string size_text(std::uint64_t local_bytes, std::uint64_t tiered) {
  std::string local = tools::short_bytes(static_cast<double>(local_bytes));
  if (tiered == 0) return local;
  return local + " + " + tools::short_bytes(static_cast<double>(tiered)) + " tiered";
}

}  // namespace

std::uint64_t tiered_bytes(const client::PartitionInfo& partition) {
  if (partition.local_start_offset <= partition.start_offset) return 0;
  if (partition.uploaded_offset <= partition.local_start_offset) return partition.remote_bytes;
  return static_cast<std::uint64_t>(
      static_cast<double>(partition.remote_bytes) *
      static_cast<double>(partition.local_start_offset - partition.start_offset) /
      static_cast<double>(partition.uploaded_offset - partition.start_offset));
}

std::string topic_table(const client::TopicInfo& topic, bool wide) {
  std::vector<std::string> columns{
      ">PARTITION", ">MAIN",  ">EPOCH",     "REPLICAS", "IN-SYNC",   "+>MIN", "+ELIGIBLE",
      "?OBSERVERS", ">START", ">COMMITTED", "+DURABLE", ">MESSAGES", ">BYTES"};
  bool is_indexed = false;
  for (const client::PartitionInfo& p : topic.partitions)
    is_indexed = is_indexed || p.indexed_offset.has_value();
  if (is_indexed) columns.emplace_back(">INDEXED");
  tools::Table table(std::move(columns), wide);
  for (const client::PartitionInfo& p : topic.partitions) {
    const auto known = [&p](const std::string& text) { return p.note.empty() ? text : "?"; };
    std::vector<std::string> row{
        number(p.partition),
        number(p.main),
        number(p.main_epoch),
        number_list(p.replicas),
        number_list(p.in_sync),
        number(p.min_in_sync),
        list_or_none(p.eligible),
        list_or_none(p.observers),
        known(number(p.start_offset)),
        known(number(p.committed_offset)),
        durable_text(p),
        known(number(p.committed_offset - p.start_offset - p.skipped_offsets)),
        known(size_text(p.bytes, tiered_bytes(p)))};
    if (is_indexed) row.push_back(p.indexed_offset ? number(*p.indexed_offset) : "?");
    table.add(std::move(row));
  }
  return topic_url(topic.topic) + "  id " + number(topic.topic_id) + "  created " +
         tools::format_time_s(topic.created_us) + '\n' + missing_lines(topic) +
         damage_lines(topic) + deletion_lines(topic) + table.text() + quorum_lines(topic) +
         note_line(topic.compacted ? "the topic is compacted, so MESSAGES is an upper bound" : "") +
         chunk_lines(topic);
}

Json topic_json(const client::TopicInfo& topic) {
  Json json = summary(topic);
  json["partitions"] = Json::array();
  for (const client::PartitionInfo& p : topic.partitions) {
    json["partitions"].push_back(Json{{"partition", p.partition},
                                      {"partition_id", p.partition_id},
                                      {"main", p.main},
                                      {"main_epoch", p.main_epoch},
                                      {"version", p.version},
                                      {"replicas", p.replicas},
                                      {"in_sync", p.in_sync},
                                      {"min_in_sync", p.min_in_sync},
                                      {"quorum_note", quorum_note(p)},
                                      {"eligible", p.eligible},
                                      {"observers", p.observers},
                                      {"start_offset", p.start_offset},
                                      {"committed_offset", p.committed_offset},
                                      {"replica_offsets", replica_offsets(p)},
                                      {"bytes", p.bytes},
                                      {"note", p.note},
                                      {"lost", p.lost},
                                      {"lost_ranges", lost_ranges(p)},
                                      {"damaged", p.damaged},
                                      {"discarded", p.discarded},
                                      {"expired_dead_letters", p.expired_dead_letters},
                                      {"held_back_by", p.held_back_by},
                                      {"holds", p.holds},
                                      {"local_start_offset", p.local_start_offset},
                                      {"uploaded_offset", p.uploaded_offset},
                                      {"remote_bytes", p.remote_bytes}});
    if (p.indexed_offset) json["partitions"].back()["indexed_offset"] = *p.indexed_offset;
    if (p.skipped_offsets > 0) json["partitions"].back()["skipped_offsets"] = p.skipped_offsets;
    if (!p.mirror.empty()) json["partitions"].back()["mirror"] = p.mirror;
  }
  return json;
}

std::string topics_table(const std::vector<client::TopicInfo>& topics) {
  tools::Table table({"TOPIC", ">PARTITIONS", "CREATED"});
  for (const client::TopicInfo& topic : topics) {
    table.add({topic_url(topic.topic), number(topic.partitions.size()),
               tools::format_time_s(topic.created_us)});
  }
  return table.text();
}

Json topics_json(const std::vector<client::TopicInfo>& topics) {
  Json json{{"topics", Json::array()}};
  for (const client::TopicInfo& topic : topics) json["topics"].push_back(summary(topic));
  return json;
}

std::string topic_names(const std::vector<client::TopicInfo>& topics) {
  std::string names;
  for (const client::TopicInfo& topic : topics) names += topic_name(topic.topic) + '\n';
  return names;
}

std::string topic_stats_table(const std::vector<TopicStats>& topics, bool rates) {
  std::vector<std::string> columns{"TOPIC", ">PARTITIONS", "CREATED", ">MESSAGES", ">BYTES"};
  if (rates) columns.emplace_back(">MESSAGES/S");
  tools::Table table(std::move(columns));
  for (const TopicStats& stats : topics) {
    const auto stored = stored_in(stats.topic);
    std::vector<std::string> row{
        topic_name(stats.topic.topic), number(stats.topic.partitions.size()),
        tools::format_time_s(stats.topic.created_us), stored ? number(stored->messages) : "?",
        stored ? size_text(stored->bytes, stored->tiered_bytes) : "?"};
    if (rates)
      row.push_back(stats.rate ? number(static_cast<std::uint64_t>(std::llround(*stats.rate)))
                               : "-");
    table.add(std::move(row));
  }
  return table.text();
}

Json topic_stats_json(const std::vector<TopicStats>& topics) {
  Json json{{"topics", Json::array()}};
  for (const TopicStats& stats : topics) {
    const auto stored = stored_in(stats.topic);
    Json one = summary(stats.topic);
    one["messages"] = stored ? Json(stored->messages) : Json(nullptr);
    one["bytes"] = stored ? Json(stored->bytes) : Json(nullptr);
    one["tiered_bytes"] = stored ? Json(stored->tiered_bytes) : Json(nullptr);
    one["messages_per_s"] = stats.rate ? Json(*stats.rate) : Json(nullptr);
    json["topics"].push_back(std::move(one));
  }
  return json;
}

}  // namespace andyx::cli
