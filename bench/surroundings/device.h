// What the C programs here share. native-program.ts is the other side.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { NS_PER_US = 1000, NS_PER_SECOND = 1000000000 };

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * NS_PER_SECOND + now.tv_nsec;
}

static struct timespec timespec_of(int64_t ns) {
  return (struct timespec){ns / NS_PER_SECOND, ns % NS_PER_SECOND};
}

// The file is mapped, so that a change takes effect at once.
static const void *map_settings(const char *path, size_t size_bytes) {
  void *settings = mmap(NULL, size_bytes, PROT_READ, MAP_SHARED, open(path, O_RDONLY), 0);
  if (settings == MAP_FAILED) err(1, "%s", path);
  return settings;
}

// By default, every sleep may last 50 µs longer than asked for.
static void use_exact_timers(void) { prctl(PR_SET_TIMERSLACK, NS_PER_US); }

static void report_ready(void) {
  puts("ready");
  fflush(stdout);
}
