#include "server/objects/signature.h"

#include "protocol/text/encodings.h"
#include "tests/objects/fixture.h"

namespace andyx::server::objects {
namespace {

// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
TEST_CASE("signatures match Amazon's examples") {
  const auto signature = [](const char* method, const char* path, const net::HttpFields& query,
                            net::HttpFields headers = {}, const char* body = "") {
    headers.merge(digest_headers(std::vector{andyx::test::bytes_of(body)}));
    headers.erase("content-md5");
    headers["host"] = "examplebucket.s3.amazonaws.com";
    const auto value =
        sign({method, uri_encode(path, "/"), encode_query(query), "us-east-1", 1'369'353'600},
             headers, {"EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"})["authorization"];
    return value.substr(value.rfind('=') + 1);
  };
  CHECK(signature("GET", "/test.txt", {}, {{"range", "bytes=0-9"}}) ==
        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  CHECK(signature("PUT", "/test$file.text", {},
                  {{"date", "Fri, 24 May 2013 00:00:00 GMT"},
                   {"x-amz-storage-class", "REDUCED_REDUNDANCY"}},
                  "Welcome to Amazon S3.") ==
        "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
  CHECK(signature("GET", "/", {{"lifecycle", ""}}) ==
        "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
  CHECK(signature("GET", "/", {{"prefix", "J"}, {"max-keys", "2"}}) ==
        "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

}  // namespace
}  // namespace andyx::server::objects
