// GET .../messages/search. A search works in short slices on the threads for reads, with the
// embedded client of its user. Between slices it returns to the HTTP loop, where it pauses if the
// node is busy, and ends if the client has disconnected.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clients/text/time_text.h"
#include "protocol/base/limits.h"
#include "server/broker/loop/core_loop.h"
#include "server/http/input.h"
#include "server/http/messages/fetch.h"
#include "server/http/messages/search_scan.h"
#include "server/http/routes.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kSearchSliceUs = 4'000;
// The budget of one request. It is exceeded only until the cursor has advanced.
constexpr std::uint64_t kSearchRequestUs = 1'000'000, kMaxSearchRequestUs = 3'000'000;
constexpr std::uint64_t kSearchRequestBytes = 256 * limits::kMiB;
// The cursor must fit into the head of the next request.
constexpr std::size_t kMaxSearchCursorBytes = 56 * limits::kKiB;

std::uint64_t search_clock_us() { return net::monotonic_ns() / 1'000; }

struct SearchQuery {
  std::string topic;
  tools::MessageFilter filter;
  std::optional<TimeUs> since, until;
  std::optional<std::uint64_t> partition;
  bool newest_first = true;
  SearchScan::Limits limits;
  std::optional<SearchCursor> cursor;
};

// Treats an empty parameter as absent, because forms send their empty fields.
std::optional<std::string> filled_in(Input& input, const std::string& name) {
  auto text = input.text(name);
  return text && !text->empty() ? text : std::nullopt;
}

Result<tools::MessageFilter> parse_search_filter(Input& input) {
  tools::FilterOptions options{.ignore_case = input.flag("ignore_case").value_or(false),
                               .key = input.text("key")};
  if (const auto text = filled_in(input, "text")) options.texts = {*text};
  if (const auto where = filled_in(input, "where")) options.conditions = {*where};
  if (const auto list = filled_in(input, "in")) {
    const auto parts = tools::MessageParts::parse(*list);
    if (!parts) return std::unexpected(parts.error());
    options.parts = *parts;
  }
  return tools::MessageFilter::create(std::move(options));
}

Status parse_search_time(Input& input, const std::string& name, std::optional<TimeUs>& time) {
  const auto text = filled_in(input, name);
  if (!text) return {};
  const auto parsed = tools::parse_past_time(*text, net::wall_time_us());
  if (!parsed) {
    return fail(ErrorCode::kBadArgument, fmt::format("query parameter '{}' is not a valid time: {}",
                                                     name, parsed.error().message));
  }
  time = *parsed;
  return {};
}

Result<SearchQuery> parse_search_query(const Request& request) {
  static const tools::Choices<bool> orders{{{"newest", true}, {"oldest", false}}};
  Input input = Input::query(request);
  SearchQuery query;
  query.topic = level_path(request);
  query.partition = input.number("partition", 0, limits::kMaxPartitionsPerTopic);
  query.newest_first = input.choice("order", orders).value_or(true);
  query.limits = {
      .count = input.number("count", 1, 1'000).value_or(100),
      .text_bytes = kMaxResponseBytes,
      .preview_bytes = input.number("preview", 1, kMaxResponseBytes).value_or(~std::size_t{0}),
      .shows_decoded = input.flag("decode").value_or(false)};
  if (const auto next = filled_in(input, "next")) {
    auto cursor = SearchCursor::parse(*next);
    if (!cursor) return std::unexpected(cursor.error());
    query.cursor = std::move(*cursor);
  }
  auto filter = parse_search_filter(input);
  if (!filter) return std::unexpected(filter.error());
  query.filter = std::move(*filter);
  Status valid = parse_search_time(input, "since", query.since);
  if (valid) valid = parse_search_time(input, "until", query.until);
  if (valid) valid = input.finish();
  if (!valid) return std::unexpected(valid.error());
  if (query.since && query.until && *query.since >= *query.until) {
    return fail(ErrorCode::kBadArgument, "the time range is empty: 'until' is not after 'since'",
                "Specify a later time for 'until', which is not included in the range.");
  }
  return query;
}

class SearchRequest : public std::enable_shared_from_this<SearchRequest> {
 public:
  SearchRequest(const Asker& asker, Request request, Respond respond, SearchQuery query,
                SearchGovernor::Ticket ticket)
      : gateway_(asker.gateway),
        loop_(asker.session.loop()),
        session_id_(asker.session.id()),
        places_(std::move(request.places)),
        respond_(std::move(respond)),
        query_(std::move(query)),
        ticket_(std::move(ticket)),
        memory_(gateway_.memory().charge(MemoryKind::kHttp)) {}

  // Starts the next slice after the pause that the governor requires. On the loop.
  void schedule() {
    const std::uint64_t pause_us = ticket_ ? gateway_.searches().pause_us(search_clock_us()) : 0;
    if (pause_us == 0) return submit();
    throttled_ = true;
    loop_.deadlines().add(loop_.net_loop().now_ms() + pause_us / 1'000, alive_,
                          [self = shared_from_this()] { self->submit(); });
  }

 private:
  void submit() {
    const Session* const session = loop_.find_session(session_id_);
    if (session == nullptr) return;  // the client has disconnected
    Request request;
    request.places = places_;
    const auto self = shared_from_this();
    gateway_.ask(
        *session, std::move(request), [self](Response error) { self->finish(std::move(error)); },
        Gateway::Kind::kReading,
        [self](const std::shared_ptr<Caller>& caller, const Request&, const Respond&) {
          const std::uint64_t begin_us = search_clock_us();
          auto response = self->run_slice(*caller, begin_us);
          self->loop_.net_loop().post([self, work_us = search_clock_us() - begin_us,
                                       response = std::move(response)]() mutable {
            self->end_slice(work_us, std::move(response));
          });
        });
  }

  void end_slice(std::uint64_t work_us, std::optional<Response> response) {
    if (ticket_) {
      const storage::ShardStatus storage = loop_.node().shard->status();
      gateway_.searches().record_work(search_clock_us(), work_us,
                                      {.bytes = storage.written_bytes, .syncs = storage.syncs});
    }
    if (response) return finish(std::move(*response));
    schedule();
  }

  void finish(Response response) {
    ticket_.reset();
    respond_(std::move(response));
  }

  // ---- On a thread for reads

  // Returns nothing if the request needs another slice.
  std::optional<Response> run_slice(Caller& caller, std::uint64_t begin_us) {
    client::Admin admin = caller.admin();
    if (!scan_) {
      auto cursor = query_.cursor ? std::move(*query_.cursor) : find_ranges(admin);
      if (!cursor) return problem(cursor.error());
      remaining_before_ = cursor->remaining();
      scan_.emplace(std::move(*cursor), std::move(query_.filter), query_.limits,
                    TopicDecoder(loop_.node(), query_.topic));
    }
    while (const auto read = scan_->next_read()) {
      const Status scanned = read_and_scan(admin, *read, caller.workers().memory);
      // If there is progress to report, the next request encounters the error again.
      if (!scanned) {
        scan_->keep_order();
        return has_advanced() ? result() : problem(scanned.error());
      }
      memory_.resize(scan_->memory_bytes());
      const std::uint64_t now_us = search_clock_us();
      // The order is exact only if every partition is visited, so the time counts from then on.
      if (!scan_->has_visited_all()) started_us_ = now_us;
      if (is_over_budget(now_us) && has_advanced()) {
        scan_->keep_order();
        break;
      }
      if (ticket_ && now_us - begin_us >= kSearchSliceUs) return std::nullopt;
    }
    return result();
  }

  // Converts the time range into offsets, and notes the partitions that are offline.
  Result<SearchCursor> find_ranges(client::Admin& admin) {
    const auto topic = admin.describe_topic(query_.topic);
    if (!topic) return std::unexpected(topic.error());
    if (query_.partition && *query_.partition >= topic->partitions.size()) {
      return fail(ErrorCode::kUnknownPartition,
                  fmt::format("topic '{}' has partitions 0 to {}, not {}", query_.topic,
                              topic->partitions.size() - 1, *query_.partition));
    }
    SearchCursor cursor;
    cursor.newest_first = query_.newest_first;
    for (const client::PartitionInfo& info : topic->partitions) {
      if (query_.partition.value_or(info.partition) != info.partition) continue;
      if (!info.note.empty()) {
        offline_.push_back(info.partition);
        continue;
      }
      const auto first = admin.lookup_offset(
          query_.topic, info.partition,
          query_.since ? client::Start::time(*query_.since) : client::Start::earliest());
      if (!first) return std::unexpected(first.error());
      Offset end = first->committed_offset;
      if (query_.until && first->offset < end) {
        const auto last =
            admin.lookup_offset(query_.topic, info.partition, client::Start::time(*query_.until));
        if (!last) return std::unexpected(last.error());
        end = last->offset;
      }
      if (first->offset < end) cursor.ranges.push_back({info.partition, first->offset, end});
    }
    cursor.total = cursor.remaining();
    return cursor;
  }

  Status read_and_scan(client::Admin& admin, const SearchScan::Read& wanted, HttpMemory& memory) {
    auto read =
        admin.browsing().read(query_.topic, wanted.partition, wanted.offset, wanted.max_bytes);
    if (read) {
      const MemoryCharge received = memory.charge(MemoryKind::kHttp, read->messages.size_bytes());
      return scan_->take(*read);
    }
    if (read.error().code == ErrorCode::kCorrupt && read.error().go_on_at > wanted.offset) {
      scan_->skip_corrupt(read.error().go_on_at);
      return {};
    }
    if (read.error().code == ErrorCode::kOffsetOutOfRange) {
      const auto start =
          admin.lookup_offset(query_.topic, wanted.partition, client::Start::earliest());
      if (start && start->offset > wanted.offset) {
        scan_->skip_deleted(start->offset);
        return {};
      }
    }
    return std::unexpected(read.error());
  }

  bool is_over_budget(std::uint64_t now_us) const {
    if (scan_->scanned_bytes() >= kSearchRequestBytes) return true;
    if (!ticket_) return false;  // Without a filter, it reads little more than it returns.
    return now_us - started_us_ >=
           (scan_->has_unsaved_work() ? kMaxSearchRequestUs : kSearchRequestUs);
  }

  bool has_advanced() const { return scan_->cursor().remaining() < remaining_before_; }

  Response result() const {
    const SearchCursor& cursor = scan_->cursor();
    const std::uint64_t remaining = cursor.remaining();
    const std::string next = remaining == 0 ? "" : fmt::format(R"("next":"{}",)", cursor.text());
    if (next.size() > kMaxSearchCursorBytes) {
      return problem({.code = ErrorCode::kBadArgument,
                      .message = "the topic has too many partitions to search them together",
                      .specific_remedy = "Select one with the query parameter 'partition', or use "
                                         "andyx-cli read with --grep or --where."});
    }
    const double progress =
        remaining == 0 ? 1 : 1 - static_cast<double>(remaining) / static_cast<double>(cursor.total);
    // Messages that the next request scans again are counted there.
    const std::uint64_t scanned =
        std::min(scan_->scanned_messages(), remaining_before_ - remaining);
    return json(fmt::format(
        R"({{"messages":[{}],"done":{},{}"progress":{:.4f},"remaining_messages":{},)"
        R"("scanned_messages":{},"scanned_bytes":{},"throttled":{},"corrupt_messages":{},)"
        R"("offline_partitions":[{}]}})"
        "\n",
        scan_->matches(), remaining == 0, next, progress, remaining, scanned,
        scan_->scanned_bytes(), throttled_, scan_->corrupt_messages(), fmt::join(offline_, ",")));
  }

  Gateway& gateway_;
  CoreLoop& loop_;
  const std::uint64_t session_id_;
  const Fields places_;
  Respond respond_;
  SearchQuery query_;
  SearchGovernor::Ticket ticket_;  // null for a request without a filter
  MemoryCharge memory_;
  std::optional<SearchScan> scan_;
  std::vector<std::uint32_t> offline_;
  std::uint64_t remaining_before_ = 0;
  bool throttled_ = false;
  std::uint64_t started_us_ = search_clock_us();
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

void start_search(const Asker& asker, Request request, Respond respond) {
  auto query = parse_search_query(request);
  if (!query) return respond(problem(query.error()));
  // A request without a filter reads little more than it returns, so it is treated as a plain read.
  Result<SearchGovernor::Ticket> ticket;
  if (!query->filter.matches_everything()) {
    const auto& identity = asker.session.identity();
    ticket = asker.gateway.searches().admit(identity ? identity->spec.name : "");
  }
  if (!ticket) return respond(problem(ticket.error()));
  std::make_shared<SearchRequest>(asker, std::move(request), std::move(respond), std::move(*query),
                                  std::move(*ticket))
      ->schedule();
}

}  // namespace

void add_search(std::vector<Route>& routes) {
  routes.push_back(
      {"GET", below(kTopic, "/messages/search"), start_search,
       "Search stored messages by text or by JSON fields",
       "text in where ignore_case search_key since until partition order count preview "
       "search_next decode",
       "", "search"});
}

}  // namespace andyx::server::http
