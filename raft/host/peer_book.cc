#include "raft/host/peer_book.h"

#include <rocksdb/file_system.h>

#include <sstream>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/batch/checksum.h"
#include "storage/files/twin_place.h"
#include "storage/files/twin_text.h"

namespace andyx::raft {
namespace {

constexpr std::string_view kHead = "andyx raft peers 1\n";
constexpr std::string_view kChecksum = "checksum ";

std::string checksum_line(std::string_view lines) {
  std::ostringstream out;
  out << kChecksum << std::hex
      << batch::checksum64({reinterpret_cast<const std::uint8_t*>(lines.data()), lines.size()})
      << '\n';
  return out.str();
}

bool is_whole(std::string_view text) {
  const auto end = text.rfind(kChecksum);
  return end != std::string_view::npos && text.starts_with(kHead) &&
         checksum_line(text.substr(0, end)) == text.substr(end);
}

}  // namespace

Result<std::unique_ptr<PeerBook>> PeerBook::open(const std::string& path) {
  std::unique_ptr<PeerBook> book(new PeerBook(path));
  if (auto loaded = book->load(); !loaded) return std::unexpected(loaded.error());
  book->writer_ = net::Thread([raw = book.get()] { raw->run(); });
  return book;
}

PeerBook::~PeerBook() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (writer_.joinable()) writer_.join();
}

Status PeerBook::load() {
  if (path_.empty()) return {};
  const auto fs = rocksdb::FileSystem::Default();
  files::Mended mended;
  const auto found = files::read_twin_text(*fs, path_, files::copy_path(path_), is_whole, mended);
  if (!found) return std::unexpected(found.error());
  if (!*found) return {};
  const std::string& all = **found;
  if (!is_whole(all)) {
    return fail(ErrorCode::kCorrupt,
                "the peer registry " + path_ + " and its mirror are both corrupt",
                "Move both files away. The registry is then rebuilt.");
  }
  std::istringstream lines(all.substr(kHead.size(), all.rfind(kChecksum) - kHead.size()));
  PeerId peer = kNone;
  std::string disk;
  while (lines >> peer >> disk) {
    disks_[peer] = disk;
    durable_.insert(peer);
  }
  return {};
}

std::string PeerBook::text() const {
  std::ostringstream out;
  out << kHead;
  for (const auto& [peer, disk] : disks_) out << peer << ' ' << disk << '\n';
  return out.str() + checksum_line(out.str());
}

std::optional<std::string> PeerBook::disk_of(PeerId peer) const {
  const auto found = disks_.find(peer);
  if (found == disks_.end()) return std::nullopt;
  return found->second;
}

void PeerBook::remember(PeerId peer, const std::string& disk_id, Done done) {
  const auto known = disk_of(peer);
  if (known && *known != disk_id) {
    done(fail(ErrorCode::kPeerConflict, "peer " + std::to_string(peer) + " has disk '" + *known +
                                            "', not '" + disk_id + "'"));
    return;
  }
  if (!known && disks_.size() >= limits::kMaxRaftPeers) {
    done(fail(ErrorCode::kLimitReached, "the peer registry has reached its limit of " +
                                            std::to_string(limits::kMaxRaftPeers) + " peers"));
    return;
  }
  // Noted at once, so that no other disk gets in between.
  disks_[peer] = disk_id;
  {
    std::lock_guard lock(mutex_);
    if (!durable_.contains(peer)) {
      jobs_.push_back({.peer = peer, .text = text(), .done = std::move(done)});
      wake_.notify_one();
      return;
    }
  }
  done({});
}

void PeerBook::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    auto jobs = std::exchange(jobs_, {});
    lock.unlock();
    const auto saved = save(jobs.back().text);  // holds what the others do
    if (saved) {
      std::lock_guard noting(mutex_);
      for (const Job& job : jobs) durable_.insert(job.peer);
    }
    for (Job& job : jobs) job.done(saved);
    lock.lock();
  }
}

Status PeerBook::save(const std::string& text) const {
  if (path_.empty()) return {};
  return files::write_twin_text(*rocksdb::FileSystem::Default(), path_, files::copy_path(path_),
                                text);
}

}  // namespace andyx::raft
