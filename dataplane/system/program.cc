#include "dataplane/system/program.h"

#include <poll.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>

#include "dataplane/system/standard_streams.h"

namespace ringroad {
namespace {

bool has_output_lost_its_reader() {
  pollfd output{STDOUT_FILENO, 0, 0};
  return ::poll(&output, 1, 0) > 0 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

// With the usual buffer, std::cerr drops everything after its first failure. A daemon would stay
// silent for good because its disk was full once.
class ErrorStream final : public std::streambuf {
  std::streamsize xsputn(const char* text, std::streamsize size) override {
    for (std::streamsize done = 0; done < size;) {
      const ssize_t written =
          ::write(STDERR_FILENO, text + done, static_cast<std::size_t>(size - done));
      if (written == 0 || (written < 0 && errno != EINTR)) break;
      if (written > 0) done += written;
    }
    return size;
  }
  int_type overflow(int_type character) override {
    const char one = traits_type::to_char_type(character);
    if (character != traits_type::eof()) xsputn(&one, 1);
    return traits_type::not_eof(character);
  }
};

}  // namespace

int run_main(int argc, char** argv, int (*main)(int, char**)) {
  if (!hold_standard_streams(0)) return 1;
  for (const int number : kWriteSignals) (void)std::signal(number, SIG_IGN);
  (void)std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the kernel discards exit codes
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  static auto* const kErrors = new ErrorStream;  // never freed, since destructors may write
  std::cerr.rdbuf(kErrors);

  const int code = main(argc, argv);

  // std::cout writes through stdout. The cause of an earlier failure is not known any more.
  const int cause = std::fflush(stdout) != 0 ? errno : 0;
  if (std::ferror(stdout) == 0 || has_output_lost_its_reader()) return code;
  std::fprintf(stderr, "%s: output: %s\n", program_invocation_short_name,
               cause != 0 ? std::strerror(cause) : "not all of it could be written");
  return code != 0 ? code : 1;
}

}  // namespace ringroad
