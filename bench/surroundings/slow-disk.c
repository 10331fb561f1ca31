// slow-disk SETTINGS IMAGE MOUNTPOINT: shows IMAGE as MOUNTPOINT/disk, slowly, for a loop device.
// A preloaded library would be unfair: Go makes its own system calls, and O_DSYNC needs no fsync.
#include "device.h"

#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fuse.h>
#include <pthread.h>
#include <sched.h>
#include <string.h>

// 0 switches each of them off.
static const volatile struct settings {
  int32_t sync_us, io_us, megabytes_per_second, is_hung;
} *settings;
static int image;

static void sleep_until(int64_t due_ns) {
  struct timespec due = timespec_of(due_ns);
  if (due_ns > now_ns()) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
}

static void end_operation(int64_t end_ns) {
  sleep_until(end_ns);
  while (settings->is_hung) usleep(10000);
}

// When a transfer that begins now ends. All share the bandwidth, but their latencies overlap.
static int64_t schedule_transfer(size_t size_bytes) {
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  static int64_t busy_until_ns;
  int64_t start_ns = now_ns(), bytes_per_us = settings->megabytes_per_second;
  pthread_mutex_lock(&lock);
  if (busy_until_ns < start_ns) busy_until_ns = start_ns;
  if (bytes_per_us > 0) busy_until_ns += size_bytes * NS_PER_US / bytes_per_us;
  int64_t end_ns = busy_until_ns + (int64_t)settings->io_us * NS_PER_US;
  pthread_mutex_unlock(&lock);
  return end_ns;
}

static int end_transfer(int64_t end_ns, ssize_t result) {
  if (result < 0) return -errno;
  end_operation(end_ns);
  return result;
}

static int on_read(const char *path, char *to, size_t size_bytes, off_t offset,
                   struct fuse_file_info *file) {
  int64_t end_ns = schedule_transfer(size_bytes);
  return end_transfer(end_ns, pread(image, to, size_bytes, offset));
}

static int on_write(const char *path, const char *from, size_t size_bytes, off_t offset,
                    struct fuse_file_info *file) {
  int64_t end_ns = schedule_transfer(size_bytes);
  return end_transfer(end_ns, pwrite(image, from, size_bytes, offset));
}

static int on_fsync(const char *path, int data_only, struct fuse_file_info *file) {
  end_operation(now_ns() + (int64_t)settings->sync_us * NS_PER_US);
  return 0;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *file) {
  if (strcmp(path, "/disk") == 0) return fstat(image, status);
  *status = (struct stat){.st_mode = S_IFDIR | 0755, .st_nlink = 2};
  return strcmp(path, "/") == 0 ? 0 : -ENOENT;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
  // Each transfer sleeps in a thread, and the kernel shall keep all threads busy.
  connection->max_background = connection->congestion_threshold = 64;
  return NULL;
}

int main(int argc, char **argv) {
  if (argc != 4) errx(2, "usage: slow-disk SETTINGS IMAGE MOUNTPOINT");
  settings = map_settings(argv[1], sizeof *settings);
  image = open(argv[2], O_RDWR);
  if (image < 0) err(1, "%s", argv[2]);

  struct fuse_operations operations = {
      .init = on_init, .getattr = on_getattr, .read = on_read, .write = on_write, .fsync = on_fsync};
  struct fuse_args no_options = FUSE_ARGS_INIT(1, argv);
  struct fuse *fuse = fuse_new(&no_options, &operations, sizeof operations, NULL);
  if (fuse == NULL || fuse_mount(fuse, argv[3]) != 0) errx(1, "cannot mount %s", argv[3]);
  // Leave the mount namespace before ext4 is mounted on this disk. The last process of a namespace
  // unmounts it while it exits, and this one would wait forever for its own answers.
  if (unshare(CLONE_NEWNS) < 0) err(1, "unshare");

  struct fuse_loop_config *loop = fuse_loop_cfg_create();
  fuse_loop_cfg_set_max_threads(loop, 32);
  use_exact_timers();
  report_ready();
  return fuse_loop_mt(fuse, loop);
}
