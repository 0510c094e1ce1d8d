/* TLS 1.3 over TCP, by OpenSSL, with Ringroad's cipher. All records of a batch leave in one system
 * call, and one call reads as many. The handshake is not measured, so the certificate is made up.
 */
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

#include "perf/programs/byte_stream.h"
#include "perf/programs/transport.h"

enum { kRecordsBytes = kBatchBytes + 1024 }; /* with their headers and tags */
static SSL* session;

static void must(bool is_done) {
  if (is_done) return;
  const char* reason = ERR_reason_error_string(ERR_get_error());
  die("tls", reason != NULL ? reason : strerror(errno));
}

static void add_certificate(SSL_CTX* context) {
  EVP_PKEY* key = EVP_EC_gen("P-256");
  X509* certificate = X509_new();
  must(key != NULL && certificate != NULL);
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
  must(X509_set_pubkey(certificate, key) == 1 && X509_sign(certificate, key, EVP_sha256()) > 0);
  must(SSL_CTX_use_cert_and_key(context, certificate, key, NULL, 1) == 1);
}

void open_stream(const struct Options* options, bool listens) {
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  must(context != NULL && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1);
  must(SSL_CTX_set_ciphersuites(context, "TLS_AES_256_GCM_SHA384") == 1);
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_default_read_buffer_len(context, kRecordsBytes);
  if (listens) add_certificate(context);
  const int stream = open_tcp(options, listens);
  BIO* records = BIO_new(BIO_f_buffer());
  session = SSL_new(context);
  must(session != NULL && BIO_set_write_buffer_size(records, kRecordsBytes) == 1);
  SSL_set_bio(session, BIO_new_socket(stream, BIO_NOCLOSE),
              BIO_push(records, BIO_new_socket(stream, BIO_NOCLOSE)));
  must((listens ? SSL_accept(session) : SSL_connect(session)) == 1);
  if (options->polls) must(fcntl(stream, F_SETFL, O_NONBLOCK) == 0);
}

void write_stream(const char* bytes, size_t count) {
  must(SSL_write(session, bytes, (int)count) == (int)count);
  BIO* records = SSL_get_wbio(session);
  while (BIO_flush(records) != 1) must(BIO_should_retry(records));
}

size_t read_stream(char* bytes, size_t count_max) {
  const int got = SSL_read(session, bytes, (int)count_max);
  must(got > 0 || SSL_get_error(session, got) == SSL_ERROR_WANT_READ);
  return got > 0 ? (size_t)got : 0;
}
