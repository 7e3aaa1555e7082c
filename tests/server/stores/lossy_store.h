// A MetadataStore in memory, whose content a test can copy and put back. One thread.
#pragma once

#include <functional>
#include <map>

#include "server/stores/metadata_store.h"

namespace andyx::server::test {

struct StoreContent {
  StoreHead head;
  std::map<Position, EntryBytes> entries;
  EntryBytes snapshot;
  int lost_claim_requests = 0, lost_claim_responses = 0;  // the next ones
};

class LossyStore final : public MetadataStore {
 public:
  // `fails` is asked before and after each step of a repair.
  LossyStore(StoreContent* const& primary, std::function<bool()> fails)
      : primary_(primary), fails_(std::move(fails)) {}

  Status connect() override { return {}; }
  Result<StoreHead> head() override {
    if (primary_ == nullptr) return timed_out();
    return primary_->head;
  }
  Result<bool> claim(const std::string& seen, const StoreClaim& next) override {
    if (take_one(primary_->lost_claim_requests)) return timed_out();
    if (primary_->head.claim.token != seen) return false;
    primary_->head.claim = next;
    if (take_one(primary_->lost_claim_responses)) return timed_out();
    return true;
  }
  Result<bool> beat(const std::string& token) override {
    return primary_->head.claim.token == token;
  }
  Result<bool> append(Position expected, const std::string& token,
                      const std::vector<EntryBytes>& entries) override {
    if (primary_->head.claim.token != token || primary_->head.end != expected) return false;
    for (const EntryBytes& entry : entries) primary_->entries[primary_->head.end++] = entry;
    return true;
  }
  Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) override {
    std::vector<EntryBytes> entries;
    while (entries.size() < count && primary_->entries.contains(from))
      entries.push_back(primary_->entries[from++]);
    return entries;
  }
  Status put_part(Position, std::uint64_t number, const EntryBytes& part) override {
    if (number == 0) upload_.clear();
    upload_.insert(upload_.end(), part.begin(), part.end());
    return {};
  }
  Status put_snapshot(Position snapshot) override {
    primary_->head.snapshot = snapshot;
    primary_->snapshot = upload_;
    return {};
  }
  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override {
    if (!primary_->head.snapshot) return std::nullopt;
    return ImageSnapshotBytes{*primary_->head.snapshot, primary_->snapshot};
  }
  Status trim(Position before) override {
    while (primary_->head.start < before) primary_->entries.erase(primary_->head.start++);
    return {};
  }
  Status begin_anew(const StoreClaim& claim, Position snapshot,
                    const std::optional<StoreHead>& seen) override {
    if (fails_() ||
        (seen && (seen->claim != primary_->head.claim || seen->end != primary_->head.end)))
      return timed_out();
    primary_->head = {.claim = claim, .start = snapshot, .end = snapshot, .snapshot = snapshot};
    primary_->entries.clear();
    primary_->snapshot = upload_;
    return fails_() ? Status(timed_out()) : Status();
  }
  std::string name() const override { return "the store"; }
  std::string worth() const override { return {}; }

 private:
  static bool take_one(int& count) {
    if (count == 0) return false;
    --count;
    return true;
  }
  static std::unexpected<Error> timed_out() { return fail(ErrorCode::kTimedOut, "no response"); }

  StoreContent* const& primary_;
  std::function<bool()> fails_;
  EntryBytes upload_;
};

}  // namespace andyx::server::test
