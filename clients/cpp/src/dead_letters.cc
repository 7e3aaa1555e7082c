#include "andyx/dead_letters.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "andyx/client.h"
#include "clients/cpp/src/ask.h"
#include "clients/cpp/src/held_ranges.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/kafka_group_name.h"
#include "protocol/base/names.h"
#include "protocol/text/numbers.h"

namespace andyx::client {
namespace {

using protocol::DeadLetterAction;

// A run of offsets in the dead-letter topic.
struct DeadLetterRange {
  std::uint32_t partition = 0;
  OffsetRange offsets;
};

struct DeadLetterSearch {
  std::string topic, dead_topic;  // full paths
  std::vector<DeadLetterRange> ranges;
};

// Returns where the selected dead letters can be. The ranges end at the present end of each
// partition, so that a message that fails again during a redrive is not redriven a second time.
Result<DeadLetterSearch> plan_search(Admin admin, const std::string& topic,
                                     const DeadLetterFilter& filter) {
  const auto name = TopicName::parse(topic);
  if (!name) return std::unexpected(name.error());
  DeadLetterSearch search{name->path(), dead_letter_topic(name->path()), {}};
  const auto dead = admin.describe_topic(search.dead_topic);
  if (!dead) {
    if (dead.error().code != ErrorCode::kUnknownTopic) return std::unexpected(dead.error());
    if (auto source = admin.describe_topic(topic); !source) return std::unexpected(source.error());
    return search;
  }
  for (const PartitionInfo& partition : dead->partitions) {
    std::vector<OffsetRange> ranges;
    if (filter.ids) {
      for (const DeadLetterId& id : *filter.ids)
        if (id.partition == partition.partition) ranges.push_back({id.offset, id.offset});
      join_neighbours(ranges);
    } else if (!partition.note.empty()) {  // Its end is unknown, so the request has to find out.
      ranges.push_back({0, std::numeric_limits<Offset>::max() - 1});
    } else if (partition.start_offset < partition.committed_offset) {
      ranges.push_back({partition.start_offset, partition.committed_offset - 1});
    }
    for (const OffsetRange& range : ranges) search.ranges.push_back({partition.partition, range});
  }
  return search;
}

struct Resolution {
  DeadLetterAction action = DeadLetterAction::list;
  std::string subscription{};
  bool only_failed_subscription = false;
  std::uint64_t limit = std::numeric_limits<std::uint64_t>::max();
};

// Applies the action to the start of `range`, and returns the offsets that it applied to. `range`
// becomes what is left, or nothing.
Result<std::vector<OffsetRange>> resolve_next(ClientImpl& client, const std::string& topic,
                                              std::optional<DeadLetterRange>& range,
                                              const Resolution& how) {
  const auto limit = static_cast<std::uint32_t>(
      std::min<std::uint64_t>(how.limit, std::numeric_limits<std::uint32_t>::max()));
  const auto fill = request(protocol::CreateDeadLetterResolve, topic, range->partition,
                            range->offsets.first, range->offsets.last, how.action, how.subscription,
                            how.only_failed_subscription, limit);
  const auto repeat = how.action == DeadLetterAction::list ? Repeat::kYes : Repeat::kNo;
  const auto reply = ask<ReplyFrame>(
      client, 0, fill, repeat, [](const ReplyFrame& frame) { return Result<ReplyFrame>(frame); });
  if (!reply) return std::unexpected(reply.error());
  const auto* body = reply->frame->body_as_DeadLetterReply();
  if (body == nullptr) return unexpected_response("a request for dead letters");
  if (body->more() && body->next() <= range->offsets.first)
    return invalid_response("announces more dead letters but does not advance");
  if (body->more() && body->next() <= range->offsets.last)
    range->offsets.first = body->next();
  else
    range.reset();
  return values(body->offsets(), [](const protocol::OffsetRange& offsets) {
    return OffsetRange{offsets.first(), offsets.last()};
  });
}

Status report_missing(const std::string& topic, const std::set<DeadLetterId>& missing) {
  if (missing.empty()) return {};
  std::string text = "topic " + topic + " has no pending dead letter " +
                     std::to_string(missing.begin()->partition) + ':' +
                     std::to_string(missing.begin()->offset);
  if (missing.size() > 1) text += ", nor " + count_of(missing.size() - 1, "other") + " of the list";
  return fail(ErrorCode::kOffsetOutOfRange, text,
              "List the dead letters to see their positions. This one may have been redriven or "
              "discarded already, or may belong to another subscription.");
}

// Redrives or discards the selected dead letters, and adds their number to `count`.
Status resolve_all(ClientImpl& client, const DeadLetterSearch& search,
                   const DeadLetterFilter& filter, Resolution how, std::uint64_t& count) {
  std::set<DeadLetterId> missing;
  if (filter.ids) missing.insert(filter.ids->begin(), filter.ids->end());
  how.subscription = filter.subscription.value_or("");
  for (const DeadLetterRange& range : search.ranges) {
    for (std::optional left = range; left;) {
      if (filter.count && count >= *filter.count) return {};
      if (filter.count) how.limit = *filter.count - count;
      const auto handled = resolve_next(client, search.topic, left, how);
      if (!handled) return std::unexpected(handled.error());
      for (const OffsetRange& offsets : *handled) {
        count += offsets.count();
        missing.erase(missing.lower_bound({range.partition, offsets.first}),
                      missing.upper_bound({range.partition, offsets.last}));
      }
    }
  }
  if (filter.count && count >= *filter.count) return {};
  return report_missing(search.topic, missing);
}

DeadLetterOutcome resolve(ClientImpl& client, const Admin& admin, const std::string& topic,
                          const DeadLetterFilter& filter, const Resolution& how) {
  // The server would take an empty name to mean all subscriptions.
  if (filter.subscription && !is_share_group(*filter.subscription)) {
    if (auto good = check_name(*filter.subscription, "subscription"); !good)
      return {.status = good};
  }
  const auto search = plan_search(admin, topic, filter);
  if (!search) return {.status = std::unexpected(search.error())};
  DeadLetterOutcome outcome;
  outcome.status = resolve_all(client, *search, filter, how, outcome.count);
  return outcome;
}

// A message that also failed in a dead-letter topic has these headers twice. The last ones apply.
DeadLetter dead_letter_of(const Message& message) {
  DeadLetter letter;
  letter.id = {message.partition, message.offset};
  letter.message = message;
  for (const auto& [name, value] : message.headers) {
    if (name == "andyx-dead-subscription") letter.subscription = value;
    if (name == "andyx-dead-reason") letter.reason = value;
    if (name == "andyx-dead-partition")
      letter.source_partition = leading_number<std::uint32_t>(value);
    if (name == "andyx-dead-offset") letter.source_offset = leading_number<Offset>(value);
    if (name == "andyx-dead-deliveries") letter.deliveries = leading_number<std::uint32_t>(value);
  }
  return letter;
}

class DeadLetterListing {
 public:
  DeadLetterListing(ClientImpl& client, Admin admin, const DeadLetterSearch& search,
                    const DeadLetterFilter& filter,
                    const std::function<bool(const DeadLetter&)>& visit)
      : client_(client),
        admin_(std::move(admin)),
        search_(search),
        filter_(filter),
        visit_(visit) {}

  Status run() {
    for (const DeadLetterRange& range : search_.ranges) ANDYX_TRY(visit_pending(range));
    return corrupt_;
  }

 private:
  bool finished() const { return stopped_ || (filter_.count && visited_ >= *filter_.count); }

  Status visit_pending(const DeadLetterRange& range) {
    for (std::optional left = range; left && !finished();) {
      const auto pending = resolve_next(client_, search_.topic, left, {});
      if (!pending) return std::unexpected(pending.error());
      if (Status visited = visit_offsets(range.partition, *pending); !visited) return visited;
    }
    return {};
  }

  Status visit_offsets(std::uint32_t partition, const std::vector<OffsetRange>& ranges) {
    Offset at = 0;
    for (const OffsetRange& range : ranges) {
      for (at = std::max(at, range.first); at <= range.last && !finished();) {
        auto read = admin_.browsing().read(search_.dead_topic, partition, at);
        if (!read && read.error().go_on_at <= at) return std::unexpected(read.error());
        if (!read) {
          if (corrupt_) corrupt_ = std::unexpected(read.error());
          at = read.error().go_on_at;
          continue;
        }
        if (read->next_offset == at) return {};
        at = read->next_offset;
        if (Status visited = visit_batch(read->messages, ranges); !visited) return visited;
      }
    }
    return {};
  }

  Status visit_batch(MessageBatch& batch, const std::vector<OffsetRange>& ranges) {
    for (Message message; !finished() && batch.next(message);) {
      const auto range = std::ranges::lower_bound(ranges, message.offset, {}, &OffsetRange::last);
      if (range == ranges.end()) break;
      if (message.offset < range->first) continue;
      const DeadLetter letter = dead_letter_of(message);
      if (filter_.subscription && letter.subscription != *filter_.subscription) continue;
      ++visited_;
      stopped_ = !visit_(letter);
    }
    return batch.status();
  }

  ClientImpl& client_;
  Admin admin_;
  const DeadLetterSearch& search_;
  const DeadLetterFilter& filter_;
  const std::function<bool(const DeadLetter&)>& visit_;
  std::uint64_t visited_ = 0;
  bool stopped_ = false;
  Status corrupt_;  // the first corrupt range that was skipped
};

}  // namespace

DeadLetters Client::dead_letters(std::string topic) { return {impl_, std::move(topic)}; }

Status DeadLetters::list(const DeadLetterFilter& filter,
                         const std::function<bool(const DeadLetter&)>& visit) {
  const auto search = plan_search(Admin(impl_), topic_, filter);
  if (!search) return std::unexpected(search.error());
  return DeadLetterListing(*impl_, Admin(impl_), *search, filter, visit).run();
}

DeadLetterOutcome DeadLetters::redrive(const DeadLetterFilter& filter,
                                       const RedriveOptions& options) {
  return resolve(*impl_, Admin(impl_), topic_, filter,
                 {.action = DeadLetterAction::redrive,
                  .only_failed_subscription = options.only_failed_subscription});
}

DeadLetterOutcome DeadLetters::discard(const std::vector<DeadLetterId>& ids) {
  return resolve(*impl_, Admin(impl_), topic_, {.ids = ids}, {.action = DeadLetterAction::discard});
}

}  // namespace andyx::client
