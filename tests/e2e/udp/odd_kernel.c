/* Preloaded into a dataplane, to stand for kernels that a test cannot configure.
 * ODD_KERNEL=small: net.core.rmem_max and wmem_max are 32 KB, and sends are not reported.
 * ODD_KERNEL=tiny: a send buffer has the least size that Linux allows, about two datagrams.
 * ODD_KERNEL=eio: the driver answers GSO with EIO. */
#include <errno.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_mode(const char* name) {
  const char* const mode = getenv("ODD_KERNEL");
  return mode != NULL && strcmp(mode, name) == 0;
}

int setsockopt(int socket, int level, int name, const void* value, socklen_t size) {
  static const int kSmall = 32 * 1024;
  static const int kTiny = 1;
  const int is_size =
      name == SO_RCVBUF || name == SO_RCVBUFFORCE || name == SO_SNDBUF || name == SO_SNDBUFFORCE;
  if (level == SOL_SOCKET && is_size && is_mode("small")) {
    value = &kSmall;
  }
  if (level == SOL_SOCKET && (name == SO_SNDBUF || name == SO_SNDBUFFORCE) && is_mode("tiny")) {
    value = &kTiny;
  }
  if (level == SOL_SOCKET && name == SO_TIMESTAMPING && is_mode("small")) {
    errno = ENOPROTOOPT;
    return -1;
  }
  return (int)syscall(SYS_setsockopt, socket, level, name, value, size);
}

ssize_t sendmsg(int socket, const struct msghdr* message, int flags) {
  const struct cmsghdr* const option = CMSG_FIRSTHDR(message);
  if (option != NULL && option->cmsg_level == SOL_UDP && is_mode("eio")) {
    errno = EIO;
    return -1;
  }
  return syscall(SYS_sendmsg, socket, message, flags);
}
