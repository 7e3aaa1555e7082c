#include "server/http/routes.h"

namespace andyx::server::http {

void add_history(std::vector<Route>&) {}

}  // namespace andyx::server::http
