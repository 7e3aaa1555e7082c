#include "server/objects/object_store.h"

#include <sys/resource.h>
#include <unistd.h>
#include "server/objects/directory_store.h"
#include "server/objects/s3_store.h"

namespace andyx::server {

Result<std::unique_ptr<ObjectStore>> open_object_store(const ObjectStoreConfig& config) {
  if (config.url.starts_with("s3://")) return objects::open_s3_store(config);
  if (!config.url.starts_with("file:///"))
    return fail(ErrorCode::kBadArgument, "--object-store is not a supported URL",
                "Specify file:///DIR with an absolute path, or s3://BUCKET/PREFIX.");
  if (!config.endpoint.empty() || !config.region.empty() || !config.ca_file.empty() ||
      !config.addressing.empty() || !config.credentials_file.empty() || config.instance_role ||
      !config.encryption.empty() || !config.kms_key.empty() || !config.storage_class.empty())
    return fail(ErrorCode::kBadArgument,
                "the --object-store-* options, except for the timeouts, apply only to s3:// stores",
                "Remove them, or specify --object-store s3://BUCKET/PREFIX.");
  return objects::open_directory_store(config.url.substr(config.url.find('/') + 2),
                                       std::chrono::milliseconds(config.timeout_ms));
}

void ObjectStore::lower_thread_priority() const {
  constexpr int kUploadNiceness = 15;
  (void)::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kUploadNiceness);
}

}  // namespace andyx::server
