// Requests and responses of HTTP, without their connection. Values.
#pragma once

#include <functional>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "server/runtime/done.h"

namespace andyx::server::http {

using Fields = std::vector<std::pair<std::string, std::string>>;

struct Request {
  std::string method;       // "GET"
  std::string path, query;  // as they came: "/a%20b", and what is behind the "?"
  Fields fields;            // names in lower case
  std::string body;
  bool keep_alive = true;
  bool http_1_0 = false;
  Fields places{};  // what stands for the {names} in the path of its route

  std::string_view field(std::string_view name) const;  // empty: it is not there
  std::string_view place(std::string_view name) const;  // likewise
};

// A body that goes on until the client leaves. Every call on the connection's loop.
class LiveBody {
 public:
  class Out {
   public:
    virtual bool write(const std::string& text) = 0;  // false: no more before writable()
    virtual void end() = 0;                           // this is destroyed

   protected:
    ~Out() = default;
  };
  virtual ~LiveBody() = default;     // the client has left
  virtual void begin(Out& out) = 0;  // which lives as long as this
  virtual void writable() = 0;
  virtual void every_second() = 0;
};

struct Response {
  int status = 200;
  std::string type = "text/plain; charset=utf-8";
  std::string body;
  Fields fields{};                    // more of them
  std::shared_ptr<LiveBody> live{};   // in place of `body`
  std::function<void()> not_taken{};  // called where the client has left before the answer
  // If it is from problem(), the value that `body` was written from.
  std::shared_ptr<nlohmann::ordered_json> problem_fields{};
};
using Respond = std::move_only_function<void(Response)>;  // once, from any thread

// What went wrong, as RFC 9457 has it, with what to do.
Response problem(int status, std::string_view title, std::string_view detail,
                 std::string_view remedy = {});
Response problem(const Error& error);
// In place of 401, where it is known who asks.
Response forbidden(Response refused);

// Head and body; the latter is left out where the request was a HEAD.
std::string head_of(const Response& response, bool keep_alive);

}  // namespace andyx::server::http
