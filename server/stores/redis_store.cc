#include "server/stores/redis_store.h"

#include <hiredis/hiredis.h>

#include <algorithm>
#include <charconv>
#include <functional>
#include <iterator>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "server/stores/connect_pause.h"

namespace andyx::server {
namespace {

// Fields of the hash: those of StoreHead, "format", and each entry under its position. A snapshot
// is a value of its own, which the field "image" names.
//
// A change is a transaction of Redis, made only while the fields that it rests on are as they were
// (WATCH): all or nothing, in its append-only file, too. Unlike scripts, Garnet has them as they
// are here.
constexpr int kAttempts = 20;  // of a change that others get in the way of
constexpr const char* kStrayImageSeconds = "86400";

using Words = std::vector<std::string>;

std::string_view text_of(const redisReply& reply) {
  return reply.str == nullptr ? std::string_view{} : std::string_view{reply.str, reply.len};
}

std::uint64_t number_of(const redisReply& reply) {
  std::uint64_t number = 0;
  const std::string_view text = text_of(reply);
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// Of "name:value" lines; empty: it is not there.
std::string_view line_of(std::string_view lines, std::string_view name) {
  const std::string start = "\n" + std::string(name) + ":";
  const auto at = lines.find(start);
  if (at == std::string_view::npos) return {};
  const auto rest = lines.substr(at + start.size());
  return rest.substr(0, rest.find_first_of("\r\n"));
}

class RedisStore final : public MetadataStore {
 public:
  RedisStore(RedisTarget target, StorePassword password, const std::string& cluster)
      : target_(std::move(target)),
        password_(std::move(password)),
        key_("andyx:{" + cluster + "}") {}

  Status connect() override {
    RedisTarget target = target_;
    if (target.password.empty()) {
      auto password = password_();
      if (!password) return std::unexpected(password.error());
      target.password = std::move(*password);
    }
    auto opened = RedisConnection::open(target);
    if (!opened) return std::unexpected(opened.error());
    connection_ = std::move(*opened);
    if (auto safe = check_server(); !safe) {
      connection_.reset();
      return safe;
    }
    return {};
  }

  Result<StoreHead> head() override {
    auto reply = call({"HMGET", key_, "format", "token", "epoch", "holder", "ttl", "beats", "start",
                       "end", "snapshot"});
    if (!reply) return std::unexpected(reply.error());
    const auto& fields = (*reply)->element;
    if ((*reply)->elements != 9) return unexpected_reply();
    const auto format = number_of(*fields[0]);
    if (format > kMetadataStoreFormat) {
      return fail(ErrorCode::kUnsupportedVersion,
                  target_.text() + " contains metadata in format " + std::to_string(format) +
                      ", which a later version wrote; this version supports format " +
                      std::to_string(kMetadataStoreFormat),
                  "Upgrade this node.");
    }
    StoreHead head;
    head.claim = {.token = std::string(text_of(*fields[1])),
                  .epoch = number_of(*fields[2]),
                  .holder = static_cast<NodeId>(number_of(*fields[3])),
                  .ttl_ms = static_cast<std::uint32_t>(number_of(*fields[4]))};
    head.beats = number_of(*fields[5]);
    head.start = number_of(*fields[6]);
    head.end = number_of(*fields[7]);
    if (fields[8]->type != REDIS_REPLY_NIL) head.snapshot = number_of(*fields[8]);
    return head;
  }

  Result<bool> claim(const std::string& seen, const StoreClaim& next) override {
    return change({{"token", seen}},
                  {{"HSET", key_, "token", next.token, "epoch", std::to_string(next.epoch),
                    "holder", std::to_string(next.holder), "ttl", std::to_string(next.ttl_ms),
                    "format", std::to_string(kMetadataStoreFormat)}});
  }

  Result<bool> beat(const std::string& token) override {
    return change({{"token", token}}, {{"HINCRBY", key_, "beats", "1"}});
  }

  Result<bool> append(Position expected, const std::string& token,
                      const std::vector<EntryBytes>& entries) override {
    Words set{"HSET", key_, "end", std::to_string(expected + entries.size())};
    const std::string end = expected == 0 ? "" : std::to_string(expected);
    for (const EntryBytes& entry : entries) {
      set.push_back(std::to_string(expected++));
      set.emplace_back(entry.begin(), entry.end());
    }
    return change({{"token", token}, {"end", end}}, {std::move(set)});
  }

  Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) override {
    std::vector<std::string> positions;
    positions.reserve(count);
    for (std::uint32_t i = 0; i < count; ++i) positions.push_back(std::to_string(from + i));
    std::vector<std::string_view> words{"HMGET", key_};
    words.insert(words.end(), positions.begin(), positions.end());
    auto reply = call(words);
    if (!reply) return std::unexpected(reply.error());
    std::vector<EntryBytes> entries;
    for (std::size_t i = 0; i < (*reply)->elements; ++i) {
      const redisReply& entry = *(*reply)->element[i];
      if (entry.type == REDIS_REPLY_NIL) break;
      const std::string_view bytes = text_of(entry);
      entries.emplace_back(bytes.begin(), bytes.end());
    }
    return entries;
  }

  // What nobody names at last goes by itself.
  Status put_part(Position snapshot, std::uint64_t number, const EntryBytes& part) override {
    const std::string image = image_key(snapshot);
    if (number == 0) {
      if (auto cleared = call({"SETEX", image, kStrayImageSeconds, ""}); !cleared)
        return std::unexpected(cleared.error());
    }
    const auto written =
        call({"APPEND", image, {reinterpret_cast<const char*>(part.data()), part.size()}});
    return written ? Status{} : std::unexpected(written.error());
  }

  Status put_snapshot(Position snapshot) override {
    const std::string image = image_key(snapshot);
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
      const auto now = head();
      if (!now) return std::unexpected(now.error());
      if (now->snapshot && *now->snapshot >= snapshot) return {};
      const std::string before = now->snapshot ? std::to_string(*now->snapshot) : "";
      std::vector<Words> changes{
          {"PERSIST", image}, {"HSET", key_, "snapshot", std::to_string(snapshot), "image", image}};
      if (now->snapshot) changes.push_back({"DEL", image_key(*now->snapshot)});
      const auto named = change({{"snapshot", before}}, changes);
      if (!named) return std::unexpected(named.error());
      if (*named) return {};
    }
    return fail(
        ErrorCode::kOverloaded,
        target_.text() + ": could not store the snapshot because of repeated concurrent changes");
  }

  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override {
    const auto now = head();
    if (!now) return std::unexpected(now.error());
    if (!now->snapshot) return std::nullopt;
    auto reply = call({"GET", image_key(*now->snapshot)});
    if (!reply) return std::unexpected(reply.error());
    if ((*reply)->type == REDIS_REPLY_NIL)  // a newer one has come meanwhile
      return fail(ErrorCode::kUnreachable, "the snapshot was replaced while it was being read");
    const std::string_view bytes = text_of(**reply);
    return ImageSnapshotBytes{*now->snapshot, {bytes.begin(), bytes.end()}};
  }

  Status trim(Position before) override {
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
      const auto now = head();
      if (!now) return std::unexpected(now.error());
      if (now->start >= before) return {};
      Words drop{"HDEL", key_};
      for (Position at = now->start; at < before; ++at) drop.push_back(std::to_string(at));
      const std::string start = now->start == 0 ? "" : std::to_string(now->start);
      const auto trimmed =
          change({{"start", start}}, {drop, {"HSET", key_, "start", std::to_string(before)}});
      if (!trimmed) return std::unexpected(trimmed.error());
      if (*trimmed) return {};
    }
    return fail(ErrorCode::kOverloaded,
                target_.text() + ": could not trim the log because of repeated concurrent changes");
  }

  Status begin_anew(const StoreClaim& claim, Position snapshot) override {
    const std::string image = image_key(snapshot), at = std::to_string(snapshot);
    const auto before = head();
    if (!before) return std::unexpected(before.error());
    const Position old = before->snapshot.value_or(snapshot);
    const auto begun =
        change({}, {{"PERSIST", image},
                    {"DEL", key_, old == snapshot ? key_ : image_key(old)},
                    {"HSET", key_, "token", claim.token, "epoch", std::to_string(claim.epoch),
                     "format", std::to_string(kMetadataStoreFormat), "start", at, "end", at,
                     "snapshot", at, "image", image}});
    return begun ? Status{} : std::unexpected(begun.error());
  }

  std::string name() const override { return kind_ + " at " + target_.text(); }
  std::string worth() const override {
    return "durable on this server only; a failover to a replica can lose committed "
           "metadata";
  }

 private:
  std::unexpected<Error> unexpected_reply() const {
    return fail(ErrorCode::kCorrupt, target_.text() + " sent a response of an unexpected type");
  }

  Result<RedisReply> call(const std::vector<std::string_view>& words) {
    if (auto connected = reconnect(); !connected) return std::unexpected(connected.error());
    if (auto free = leave_transaction(); !free) return std::unexpected(free.error());
    auto reply = connection_->call(words);
    const ErrorCode error = reply ? ErrorCode::kOk : reply.error().code;
    // A replica by now: there may be another primary at this address.
    if (error == ErrorCode::kTimedOut || error == ErrorCode::kConnectionLost ||
        error == ErrorCode::kUnreachable)
      connection_.reset();
    return reply;
  }

  Status reconnect() {
    if (connection_) return {};
    begun_.clear();
    if (auto over = pause_.is_over(); !over) return over;
    return pause_.tried(connect());
  }

  // ---- Writing ----

  std::string image_key(Position position) const { return key_ + ":" + std::to_string(position); }

  struct Field {
    std::string_view name;
    std::string value;  // empty: it is not there

    bool operator==(const Field&) const = default;
  };
  using Fields = std::vector<Field>;

  // False: a field is another one, and nothing was changed.
  Result<bool> change(const Fields& fields, const std::vector<Words>& changes) {
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
      if (auto connected = reconnect(); !connected) return std::unexpected(connected.error());
      if (begun_.empty() || begun_ != fields) {
        const auto as_seen = begin(fields);
        if (!as_seen) return given_up(as_seen.error());
        if (!*as_seen) return false;
      }
      const auto done = commit(fields, changes);
      if (!done) return given_up(done.error());
      if (*done) return true;
    }
    return fail(ErrorCode::kOverloaded,
                target_.text() + ": could not write because of repeated concurrent changes");
  }

  // With what was begun.
  Result<bool> given_up(const Error& error) {
    connection_.reset();
    return std::unexpected(error);
  }

  Status leave_transaction() {
    if (begun_.empty()) return {};
    begun_.clear();
    const auto left = connection_->call({"DISCARD"});
    if (left) return {};
    connection_.reset();
    return std::unexpected(left.error());
  }

  std::vector<RedisConnection::Words> beginning(const Fields& fields) const {
    if (fields.empty()) return {{"MULTI"}};
    RedisConnection::Words names{"HMGET", key_};
    for (const Field& field : fields) names.push_back(field.name);
    return {{"WATCH", key_}, names, {"MULTI"}};
  }

  static Fields fields_in(const RedisReply& reply, Fields fields) {
    for (std::size_t i = 0; i < fields.size(); ++i) fields[i].value = text_of(*reply->element[i]);
    return fields;
  }

  // What is to be changed is sent only once it is sure that it will wait for commit().
  Result<bool> begin(const Fields& fields) {
    if (auto free = leave_transaction(); !free) return std::unexpected(free.error());
    const auto begun = connection_->call_all(beginning(fields));
    if (!begun) return std::unexpected(begun.error());
    if (fields.empty()) return true;
    begun_ = fields_in((*begun)[1], fields);
    return begun_ == fields;
  }

  // False: what was watched has changed. Others of the same kind mostly follow: the next one is
  // begun on the same way.
  Result<bool> commit(const Fields& fields, const std::vector<Words>& changes) {
    begun_.clear();
    std::vector<RedisConnection::Words> requests;
    for (const Words& words : changes) requests.emplace_back(words.begin(), words.end());
    requests.push_back({"EXEC"});
    const std::size_t count = requests.size();
    const bool ahead = !fields.empty() && !commits_by_command_;
    if (ahead) std::ranges::copy(beginning(fields), std::back_inserter(requests));
    const auto replies = connection_->exchange(requests);
    if (!replies) return std::unexpected(replies.error());
    if (auto well = connection_->refusal(*replies, count); !well)
      return std::unexpected(well.error());
    if (ahead && connection_->refusal(*replies, replies->size()))
      begun_ = fields_in((*replies)[count + 1], fields);
    else if (ahead)
      connection_.reset();
    const redisReply& done = *(*replies)[count - 1];
    if (done.type != REDIS_REPLY_ARRAY) return false;
    for (std::size_t i = 0; i < done.elements; ++i) {
      const redisReply& one = *done.element[i];
      if (one.type == REDIS_REPLY_ERROR)
        return fail(ErrorCode::kCorrupt, target_.text() + ": " + std::string(text_of(one)));
    }
    if (!commits_by_command_) return true;
    if (auto committed = connection_->call({"COMMITAOF"}); !committed)
      return fail(ErrorCode::kTimedOut, committed.error().message);
    return true;
  }

  // ---- What the server promises ----

  Result<std::string> setting(std::string_view name) {
    auto reply = connection_->call({"CONFIG", "GET", name});
    if (!reply) {
      return fail(reply.error().code,
                  reply.error().message +
                      "; Andy X must read the store's settings to verify that it is durable",
                  "Allow this user to run CONFIG GET.");
    }
    return (*reply)->elements == 2 ? std::string(text_of(*(*reply)->element[1])) : std::string{};
  }

  Status must_be(std::string_view name, const std::string& safe) {
    const auto value = setting(name);
    if (!value) return std::unexpected(value.error());
    if (*value == safe) return {};
    return fail(ErrorCode::kBadArgument,
                target_.text() + " is not configured to store metadata durably: its setting " +
                    std::string(name) + " is " + (value->empty() ? "not set" : *value),
                "Set " + std::string(name) + " to " + safe + " on that server.");
  }

  Status check_server() {
    auto info = connection_->call({"INFO"});
    if (!info) return std::unexpected(info.error());
    const std::string lines = "\n" + std::string(text_of(**info));
    if (line_of(lines, "role") == "slave")
      return fail(ErrorCode::kBadArgument, target_.text() + " is a replica",
                  "Specify the primary with --metadata-store.");
    const std::string_view garnet = line_of(lines, "garnet_version");
    const std::string_view valkey = line_of(lines, "valkey_version");
    commits_by_command_ = !garnet.empty();
    kind_ = !garnet.empty()   ? "Garnet " + std::string(garnet)
            : !valkey.empty() ? "Valkey " + std::string(valkey)
                              : "Redis " + std::string(line_of(lines, "redis_version"));
    if (auto safe = must_be("appendonly", "yes"); !safe || commits_by_command_) return safe;
    if (auto safe = must_be("appendfsync", "always"); !safe) return safe;
    if (auto safe = must_be("no-appendfsync-on-rewrite", "no"); !safe) return safe;
    return must_be("maxmemory-policy", "noeviction");
  }

  const RedisTarget target_;
  const StorePassword password_;
  const std::string key_;
  std::string kind_ = "Redis";
  bool commits_by_command_ = false;  // Garnet: durable when it was told so
  std::unique_ptr<RedisConnection> connection_;
  Fields begun_;  // what the open transaction rests on; empty: there is none
  ConnectPause pause_;
};

}  // namespace

std::unique_ptr<MetadataStore> make_redis_store(RedisTarget target, StorePassword password,
                                                const std::string& cluster) {
  return std::make_unique<RedisStore>(std::move(target), std::move(password), cluster);
}

}  // namespace andyx::server
