// Finds the CA certificates of the host. OpenSSL and libcurl know only the locations of the system
// on which they were built, which is not enough if they are bundled with a program. Any thread.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <string>

namespace andyx {

// Returns the file that SSL_CERT_FILE specifies, or else the first readable CA bundle of a common
// Linux distribution, or else an empty string. `root` is prepended to the distributions' paths.
inline std::string system_ca_file(const std::string& root = "") {
  if (const char* file = std::getenv("SSL_CERT_FILE"); file != nullptr && *file != '\0')
    return file;
  for (const char* path : {
           "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, RHEL
           "/etc/pki/tls/certs/ca-bundle.crt",                   // Amazon Linux
           "/etc/ssl/ca-bundle.pem",                             // SUSE
           "/etc/ssl/cert.pem",
       }) {
    if (std::string file = root + path; ::access(file.c_str(), R_OK) == 0) return file;
  }
  return {};
}

}  // namespace andyx
