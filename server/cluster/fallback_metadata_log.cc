#include "server/cluster/fallback_metadata_log.h"

#include <utility>

namespace andyx::server {
namespace {

// Not what is wrong with the log itself.
bool is_away(ErrorCode code) {
  return code == ErrorCode::kUnreachable || code == ErrorCode::kTimedOut ||
         code == ErrorCode::kConnectionLost;
}

class FallbackMetadataLog final : public MetadataLog {
 public:
  FallbackMetadataLog(std::unique_ptr<MetadataLog> own, std::unique_ptr<MetadataLog> others)
      : others_(std::move(others)), own_(std::move(own)) {}

  void campaign(NodeId node, std::uint32_t ttl_ms, LogDone<Result<ControllerEpoch>> done) override {
    own_->campaign(node, ttl_ms, std::move(done));
  }
  void append(Position expected, ControllerEpoch epoch, std::vector<EntryBytes> entries,
              LogDone<AppendResult> done) override {
    own_->append(expected, epoch, std::move(entries), std::move(done));
  }
  void read(Position from, std::size_t max_bytes,
            LogDone<Result<std::vector<LogEntry>>> done) override {
    // That they have none yet does not say that this is the tail.
    auto some = [this, from, max_bytes](LogDone<Result<std::vector<LogEntry>>> answer) {
      others_->read(from, max_bytes, [answer = std::move(answer)](auto entries) mutable {
        if (entries && entries->empty())
          return answer(fail(ErrorCode::kUnreachable, "the other nodes have no newer metadata"));
        answer(std::move(entries));
      });
    };
    own_->read(from, max_bytes, or_others<std::vector<LogEntry>>(std::move(done), std::move(some)));
  }
  void tail(LogDone<Result<Position>> done) override { own_->tail(std::move(done)); }
  void committed_tail(LogDone<Result<Position>> done) override {
    own_->committed_tail(std::move(done));
  }
  void put_snapshot(ImageSnapshotBytes snapshot, LogDone<Status> done) override {
    own_->put_snapshot(std::move(snapshot), std::move(done));
  }
  void get_snapshot(LogDone<Result<std::optional<ImageSnapshotBytes>>> done) override {
    own_->get_snapshot(or_others<std::optional<ImageSnapshotBytes>>(
        std::move(done), [this](auto answer) { others_->get_snapshot(std::move(answer)); }));
  }
  void trim(Position before, LogDone<Status> done) override { own_->trim(before, std::move(done)); }
  void watch(std::function<void(Position tail)> hint) override {
    others_->watch(hint);
    own_->watch(std::move(hint));
  }
  void on_leader(std::function<void(LogLeader)> changed) override {
    own_->on_leader(std::move(changed));
  }
  void stand_aside(std::uint64_t duration_ms) override { own_->stand_aside(duration_ms); }

 private:
  // Asks the others where the own log is away; its error is told where they cannot help.
  template <typename T, typename Ask>
  static LogDone<Result<T>> or_others(LogDone<Result<T>> done, Ask ask) {
    return [done = std::move(done), ask = std::move(ask)](Result<T> own) mutable {
      if (own || !is_away(own.error().code)) return done(std::move(own));
      ask(LogDone<Result<T>>([done = std::move(done), why = own.error()](Result<T> theirs) mutable {
        const bool helps = theirs || theirs.error().code == ErrorCode::kOffsetOutOfRange;
        done(helps ? std::move(theirs) : Result<T>(std::unexpected(std::move(why))));
      }));
    };
  }

  const std::unique_ptr<MetadataLog> others_;
  const std::unique_ptr<MetadataLog> own_;  // ends first, and may ask the others then
};

}  // namespace

std::unique_ptr<MetadataLog> make_fallback_metadata_log(std::unique_ptr<MetadataLog> own,
                                                        std::unique_ptr<MetadataLog> others) {
  return std::make_unique<FallbackMetadataLog>(std::move(own), std::move(others));
}

}  // namespace andyx::server
