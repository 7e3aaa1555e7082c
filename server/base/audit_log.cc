#include "server/base/audit_log.h"

#include <spdlog/async_logger.h>
#include <spdlog/details/thread_pool.h>
#include <spdlog/sinks/rotating_file_sink.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "protocol/base/escaped_text.h"
#include "protocol/base/secret_text.h"
#include "server/base/log.h"

namespace andyx::server {
namespace {

constexpr std::size_t kFileBytes = 100'000'000;
constexpr std::size_t kFormerFiles = 9;
constexpr std::size_t kQueuedLines = 16 * 1'024;

}  // namespace

Result<std::unique_ptr<AuditLog>> AuditLog::open(const std::string& path) {
  std::unique_ptr<AuditLog> audit(new AuditLog);
  try {
    auto file =
        std::make_shared<spdlog::sinks::rotating_file_sink_mt>(path, kFileBytes, kFormerFiles);
    audit->writer_ = std::make_shared<spdlog::details::thread_pool>(kQueuedLines, 1);
    audit->log_ = std::make_shared<spdlog::async_logger>(
        "audit", std::move(file), audit->writer_, spdlog::async_overflow_policy::overrun_oldest);
  } catch (const spdlog::spdlog_ex& failed) {
    return fail(ErrorCode::kIo, failed.what());
  }
  audit->log_->set_pattern(R"({"time":"%Y-%m-%dT%H:%M:%S.%fZ",%v})",
                           spdlog::pattern_time_type::utc);
  audit->log_->flush_on(spdlog::level::info);
  audit->log_->set_error_handler([path, &failed = audit->failed_writes_](const std::string& why) {
    ++failed;
    log::error("could not write to the audit log", {{"file", path}, {"message", why}});
  });
  return audit;
}

AuditLog::~AuditLog() = default;

void AuditLog::tell(const AuditEvent& event) {
  nlohmann::ordered_json line{{"who", event.who},
                              {"from", event.from},
                              {"what", event.what},
                              {"on", event.on},
                              {"allowed", event.refused == nullptr}};
  if (!event.change.empty()) line["change"] = event.change;
  if (event.refused != nullptr) line["why"] = event.refused->message;
  // Without the braces, which the pattern has. Bytes that are no text are replaced.
  const std::string text = escape_json_line(
      mask_tokens(line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)));
  log_->info(spdlog::string_view_t(text.data() + 1, text.size() - 2));
}

std::size_t AuditLog::take_lost() {
  const std::size_t lost = writer_->overrun_counter() + failed_writes_;
  return lost - std::exchange(lost_, lost);
}

}  // namespace andyx::server
