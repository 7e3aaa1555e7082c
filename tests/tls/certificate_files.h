// Certificates in a folder of their own, made when the test runs.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "protocol/tls/certificates.h"
#include "protocol/tls/tls.h"
#include "tests/integration/support/temp_dir.h"

namespace andyx::tls {

class CertificateFiles {
 public:
  CertificateFiles() {
    authority_ = make_authority("test authority", 10).value();
    write("ca.pem", authority_.certificate);
  }

  std::string path(const std::string& name) const { return folder_.file(name); }
  std::string authority() const { return path("ca.pem"); }
  void write(const std::string& name, const std::string& text) const {
    test::write_file(path(name), text);
    std::filesystem::permissions(path(name), std::filesystem::perms{0600});
  }
  // Files of `name`, signed by the authority.
  Files issue(const std::string& name, const std::vector<std::string>& hosts = {"127.0.0.1"},
              int days = 5, int begins_in_days = 0) const {
    const Certificate made = sign(authority_, name, hosts, days, begins_in_days).value();
    write(name + ".pem", made.certificate);
    write(name + ".key", made.key);
    return {.certificate = path(name + ".pem"), .key = path(name + ".key"), .authorities = {}};
  }

 private:
  test::TempDir folder_{test::TempDir::AfterFailure::kRemove};
  Certificate authority_;
};

}  // namespace andyx::tls
