#include "server/http/routes.h"

namespace andyx::server::http {

void add_search(std::vector<Route>&) {}

}  // namespace andyx::server::http
