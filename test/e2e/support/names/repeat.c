// Usage: repeat LABEL NAME[:PORT]...   Looks up each name without end, and sends an HTTP request if it has a port.
// Prints "LABEL round N" after each tenth round, and "LABEL lost ..." for each failure. With `options attempts:1`, glibc
// never repeats a query. musl still repeats it after SERVFAIL, so this program counts musl's queries.
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static int queries;

// A static musl calls this function instead of its own.
ssize_t sendto(int fd, const void *bytes, size_t size, int flags, const struct sockaddr *to, socklen_t toSize) {
  queries++;
  return syscall(SYS_sendto, fd, bytes, size, flags, to, toSize);
}

static const char *request(const struct addrinfo *to) {
  static const char get[] = "GET / HTTP/1.0\r\n\r\n";
  struct timeval limit = {.tv_sec = 10};
  char answer[1024] = "";
  int fd = socket(to->ai_family, SOCK_STREAM, 0);
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  int isRead = connect(fd, to->ai_addr, to->ai_addrlen) == 0 && send(fd, get, strlen(get), MSG_NOSIGNAL) > 0 &&
               recv(fd, answer, sizeof answer - 1, MSG_WAITALL) >= 0;
  const char *failure = !isRead ? strerror(errno) : strstr(answer, " 200 ") ? NULL : "no status 200";
  close(fd);
  return failure;
}

static const char *ask(const char *target) {
  char name[256] = "", port[6] = "";
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
  sscanf(target, "%255[^:]:%5s", name, port);
  queries = 0;
  int error = getaddrinfo(name, *port ? port : NULL, &hints, &found);
  if (error) return gai_strerror(error);
  // One query asks for A, and another one for AAAA.
  const char *failure = queries > 2 ? "the library repeated a query" : *port ? request(found) : NULL;
  freeaddrinfo(found);
  return failure;
}

int main(int count, char **words) {
  setvbuf(stdout, NULL, _IOLBF, 0);
  for (long round = 1;; round++) {
    for (int at = 2; at < count; at++) {
      const char *failure = ask(words[at]);
      if (failure) printf("%s lost %s at %lld: %s\n", words[1], words[at], (long long)time(NULL), failure);
    }
    if (round % 10 == 0) printf("%s round %ld\n", words[1], round);
    usleep(100000);
  }
}
