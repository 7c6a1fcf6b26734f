// Usage: lookup NAME...   Prints one line for each name: its addresses from getaddrinfo, or "none", or "failed".
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>

int main(int count, char **names) {
  int status = 0;
  for (int at = 1; at < count; at++) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    int error = getaddrinfo(names[at], NULL, &hints, &found);
    if (error) printf(error == EAI_NONAME ? "none" : "failed");
    for (; found; found = found->ai_next) {
      if (found->ai_family == AF_INET) printf("%s ", inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr));
    }
    printf("\n");
    status |= error != 0;
  }
  return status;
}
