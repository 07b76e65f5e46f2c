// Usage: delay-packets DEVICE MICROSECONDS
//
// Returns every packet of a TUN device to it after a delay, because not every kernel has netem. It prints a line
// when it is ready.

#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { PACKETS = 4096, MTU = 1500, SECOND_NS = 1000000000 };

static struct packet {
  int64_t due_ns;
  ssize_t length;
  char bytes[MTU];
} queue[PACKETS];

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * SECOND_NS + now.tv_nsec;
}

int main(int argc, char **argv) {
  if (argc != 3) errx(2, "usage: delay-packets DEVICE MICROSECONDS");
  int64_t delay_ns = 1000 * atoll(argv[2]);
  struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  snprintf(device.ifr_name, IFNAMSIZ, "%s", argv[1]);
  int tun = open("/dev/net/tun", O_RDWR);
  if (tun < 0 || ioctl(tun, TUNSETIFF, &device) != 0) err(1, "%s", argv[1]);
  prctl(PR_SET_TIMERSLACK, 1);
  dprintf(STDOUT_FILENO, "ready\n");
  for (size_t received = 0, sent = 0;;) {
    struct packet *oldest = &queue[sent % PACKETS], *next = &queue[received % PACKETS];
    int64_t wait_ns = sent == received ? SECOND_NS : oldest->due_ns - now_ns();
    struct pollfd input = {.fd = tun, .events = received - sent < PACKETS ? POLLIN : 0};
    if (wait_ns <= 0) {
      if (write(tun, oldest->bytes, oldest->length) < 0) err(1, "write");
      sent++;
    } else if (ppoll(&input, 1, &(struct timespec){wait_ns / SECOND_NS, wait_ns % SECOND_NS}, NULL) > 0) {
      if ((next->length = read(tun, next->bytes, MTU)) < 0) err(1, "read");
      next->due_ns = now_ns() + delay_ns;
      received++;
    }
  }
}
