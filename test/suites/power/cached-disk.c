// cached-disk IMAGE MOUNTPOINT NAMESPACE SEED: shows IMAGE as MOUNTPOINT/disk, for a loop device.
// It has a volatile write cache: a write reaches IMAGE only with the next flush. It ends when nothing
// uses the disk any more. cached-disk.ts sends these commands, one on each line:
//
//   slow MICROSECONDS   From now on, a flush takes this long.
//   cut PERCENT         The power fails. Each cached sector survives with this chance, and all later
//                       I/O fails. The answer is the number of lost sectors, and 1 if a flush was hit.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 31
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <pthread.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum {
  // What the disk writes whole or not at all. With 512 bytes, XFS itself may refuse to mount.
  SECTOR_BYTES = 4096,
  // At a random moment the cache is mostly empty, so a failure waits this long for a flush.
  AIM_US = 100000,
  NS_PER_US = 1000,
  NS_PER_SECOND = 1000000000,
};

// One write to one sector. The same sector may be in the cache several times.
struct cached_write {
  struct cached_write *next;
  off_t offset;
  size_t size_bytes;
  char bytes[];
};

// Guards all that follows.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t power_changed = PTHREAD_COND_INITIALIZER;
static enum { ON, FAILING, OFF } power = ON;
static int flush_us = 2000;
static struct cached_write *cache, **cache_end = &cache;
static int image;
// A private mapping of the image, with the cached writes on top.
static char *view;

// Waits until the power has left this state, or the time is over.
static void wait_while(unsigned state, int duration_us) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  int64_t ns = now.tv_nsec + (int64_t)duration_us * NS_PER_US;
  struct timespec due = {now.tv_sec + ns / NS_PER_SECOND, ns % NS_PER_SECOND};
  while (power == state) {
    if (pthread_cond_clockwait(&power_changed, &lock, CLOCK_MONOTONIC, &due) != 0) return;
  }
}

static void set_power(unsigned state) {
  power = state;
  pthread_cond_broadcast(&power_changed);
}

// Returns the number of lost sectors.
static int empty_cache(int surviving_percent) {
  int lost = 0;
  while (cache != NULL) {
    struct cached_write *oldest = cache;
    ssize_t size_bytes = oldest->size_bytes;
    if (surviving_percent < 100 && random() % 100 >= surviving_percent) lost++;
    else if (pwrite(image, oldest->bytes, size_bytes, oldest->offset) != size_bytes) err(1, "pwrite");
    cache = oldest->next;
    free(oldest);
  }
  cache_end = &cache;
  return lost;
}

static void add_to_cache(const char *from, size_t size_bytes, off_t offset) {
  struct cached_write *newest = malloc(sizeof *newest + size_bytes);
  if (newest == NULL) err(1, "malloc");
  *newest = (struct cached_write){.offset = offset, .size_bytes = size_bytes};
  memcpy(newest->bytes, from, size_bytes);
  memcpy(view + offset, from, size_bytes);
  *cache_end = newest;
  cache_end = &newest->next;
}

static int unlock_with(int result) {
  if (power == OFF) result = -EIO;
  pthread_mutex_unlock(&lock);
  return result;
}

static int on_read(const char *path, char *to, size_t size_bytes, off_t offset,
                   struct fuse_file_info *file) {
  pthread_mutex_lock(&lock);
  memcpy(to, view + offset, size_bytes);
  return unlock_with(size_bytes);
}

static int on_write(const char *path, const char *from, size_t size_bytes, off_t offset,
                    struct fuse_file_info *file) {
  pthread_mutex_lock(&lock);
  for (size_t done = 0, part; power != OFF && done < size_bytes; done += part) {
    part = SECTOR_BYTES - (offset + done) % SECTOR_BYTES;
    if (part > size_bytes - done) part = size_bytes - done;
    add_to_cache(from + done, part, offset + done);
  }
  return unlock_with(size_bytes);
}

static int on_fsync(const char *path, int data_only, struct fuse_file_info *file) {
  pthread_mutex_lock(&lock);
  if (cache != NULL) {
    wait_while(ON, flush_us);
    if (power == ON) empty_cache(100);
    else set_power(OFF);
  }
  return unlock_with(0);
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *file) {
  if (strcmp(path, "/disk") == 0) return fstat(image, status);
  *status = (struct stat){.st_mode = S_IFDIR | 0755, .st_nlink = 2};
  return strcmp(path, "/") == 0 ? 0 : -ENOENT;
}

static void cut_power(int surviving_percent) {
  set_power(FAILING);
  wait_while(FAILING, AIM_US);
  bool was_in_flush = power == OFF;
  set_power(OFF);
  dprintf(STDOUT_FILENO, "%d %d\n", empty_cache(surviving_percent), was_in_flush);
}

static void *follow_commands(void *unused) {
  char command[8];
  for (int argument; scanf("%7s %d", command, &argument) == 2;) {
    pthread_mutex_lock(&lock);
    if (strcmp(command, "slow") == 0) flush_us = argument;
    else if (strcmp(command, "cut") == 0) cut_power(argument);
    else errx(2, "unknown command %s", command);
    pthread_mutex_unlock(&lock);
  }
  return NULL;
}

int main(int argc, char **argv) {
  if (argc != 5) errx(2, "usage: cached-disk IMAGE MOUNTPOINT NAMESPACE SEED");
  srandom(atoi(argv[4]));
  image = open(argv[1], O_RDWR);
  if (image < 0) err(1, "%s", argv[1]);
  off_t size_bytes = lseek(image, 0, SEEK_END);
  view = mmap(NULL, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_NORESERVE, image, 0);
  if (view == MAP_FAILED) err(1, "mmap");

  struct fuse_operations operations = {
      .getattr = on_getattr, .read = on_read, .write = on_write, .fsync = on_fsync};
  struct fuse_args no_options = FUSE_ARGS_INIT(1, argv);
  struct fuse *fuse = fuse_new(&no_options, &operations, sizeof operations, NULL);
  if (fuse == NULL || fuse_mount(fuse, argv[2]) != 0) errx(1, "cannot mount %s", argv[2]);
  // The last process of a mount namespace unmounts it while it exits, and this one would wait forever
  // for its own answers. A new namespace would not do: it would keep the other disks mounted.
  if (setns(open(argv[3], O_RDONLY), CLONE_NEWNS) < 0) err(1, "%s", argv[3]);

  pthread_t commands;
  if (pthread_create(&commands, NULL, follow_commands, NULL) != 0) errx(1, "pthread_create");
  dprintf(STDOUT_FILENO, "ready\n");
  fuse_loop(fuse);
  // An orderly end loses nothing.
  pthread_mutex_lock(&lock);
  empty_cache(100);
  // exit() would wait for the thread that reads the commands.
  _exit(0);
}
