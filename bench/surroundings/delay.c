// delay SETTINGS NAME: a TUN device that returns each packet unchanged, after half a round trip.
// tc netem does the same, but the kernels of small virtual machines lack it.
#include "device.h"

#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sys/ioctl.h>

struct settings {
  int32_t round_trip_us;
};

// The MTU is the one that network.ts sets. The slots hold more than the TCP windows of a cluster.
enum { MTU_BYTES = 9000, SLOTS = 4096 };

static struct packet {
  int64_t due_ns;
  ssize_t size_bytes;
  char bytes[MTU_BYTES];
} ring[SLOTS];
static int oldest, count;

static int open_device(const char *name) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) < 0) err(1, "/dev/net/tun");
  return device;
}

static void wait_for_work(int device) {
  struct pollfd input = {.fd = device, .events = count < SLOTS ? POLLIN : 0};
  int64_t wait_ns = count > 0 ? ring[oldest].due_ns - now_ns() : NS_PER_SECOND;
  struct timespec timeout = timespec_of(wait_ns);
  if (wait_ns > 0) ppoll(&input, 1, &timeout, NULL);
}

static void take_packets(int device, int64_t delay_ns) {
  for (; count < SLOTS; count++) {
    struct packet *packet = &ring[(oldest + count) % SLOTS];
    packet->size_bytes = read(device, packet->bytes, MTU_BYTES);
    if (packet->size_bytes <= 0) return;
    packet->due_ns = now_ns() + delay_ns;
  }
}

static void return_due_packets(int device) {
  for (; count > 0 && ring[oldest].due_ns <= now_ns(); count--) {
    if (write(device, ring[oldest].bytes, ring[oldest].size_bytes) < 0) warn("a packet is lost");
    oldest = (oldest + 1) % SLOTS;
  }
}

int main(int argc, char **argv) {
  if (argc != 3) errx(2, "usage: delay SETTINGS NAME");
  const volatile struct settings *settings = map_settings(argv[1], sizeof *settings);
  int device = open_device(argv[2]);
  use_exact_timers();
  report_ready();
  for (;;) {
    wait_for_work(device);
    take_packets(device, (int64_t)settings->round_trip_us * NS_PER_US / 2);
    return_due_packets(device);
  }
}
