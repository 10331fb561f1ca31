// file-extents SETTINGS DIRECTORY OUTPUT: records which blocks of the device the files below DIRECTORY get.
// The device sees only offsets. It cannot ask ext4 itself, which may be waiting for the device.
#include "device.h"

#include <ftw.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>

enum {
  SCAN_INTERVAL_US = 25000,
  // To save CPU time, a file is skipped this long after its last change. Both servers sync sooner.
  SETTLED_SECONDS = 6,
  EXTENTS_AT_ONCE = 256,
  OPEN_DIRECTORIES = 16,
  // 64 GiB, which is more than an image has.
  MAX_BLOCKS = 1 << 24,
};

static const volatile struct settings {
  int32_t is_over;
} *settings;
static FILE *output;

// FNV-1a. ext4 reuses the number of an inode at once, so that would not identify a file.
static uint32_t hash_of(const char *path) {
  uint32_t hash = 2166136261;
  while (*path != 0) hash = (hash ^ *path++) * 16777619;
  return hash;
}

static void record_if_new(const struct fiemap_extent *extent, const char *path) {
  static uint32_t owners[MAX_BLOCKS];
  if (extent->fe_flags & FIEMAP_EXTENT_UNKNOWN) return;
  size_t first = extent->fe_physical / BLOCK_BYTES, end = first + extent->fe_length / BLOCK_BYTES;
  if (end > MAX_BLOCKS) errx(1, "the device is too large");
  uint32_t owner = hash_of(path);
  while (first < end && owners[first] == owner) first++;
  if (first < end) fprintf(output, "%jd %zu %zu %s\n", (intmax_t)now_ns(), first, end, path);
  while (first < end) owners[first++] = owner;
}

static int visit(const char *path, const struct stat *status, int type) {
  if (type != FTW_F || status->st_mtime < time(NULL) - SETTLED_SECONDS) return 0;
  int file = open(path, O_RDONLY);
  // It was removed meanwhile.
  if (file < 0) return 0;
  union {
    struct fiemap map;
    char room[sizeof(struct fiemap) + EXTENTS_AT_ONCE * sizeof(struct fiemap_extent)];
  } request = {.map = {.fm_length = FIEMAP_MAX_OFFSET, .fm_extent_count = EXTENTS_AT_ONCE}};
  struct fiemap *map = &request.map;
  do {
    if (ioctl(file, FS_IOC_FIEMAP, map) < 0) err(1, "%s", path);
    for (uint32_t at = 0; at < map->fm_mapped_extents; at++) {
      record_if_new(&map->fm_extents[at], path);
      map->fm_start = map->fm_extents[at].fe_logical + map->fm_extents[at].fe_length;
    }
  } while (map->fm_mapped_extents == EXTENTS_AT_ONCE);
  return close(file);
}

int main(int argc, char **argv) {
  if (argc != 4) errx(2, "usage: file-extents SETTINGS DIRECTORY OUTPUT");
  settings = map_settings(argv[1], sizeof *settings);
  output = fopen(argv[3], "w");
  if (output == NULL) err(1, "%s", argv[3]);
  report_ready();
  while (!settings->is_over) {
    ftw(argv[2], visit, OPEN_DIRECTORIES);
    fflush(output);
    usleep(SCAN_INTERVAL_US);
  }
}
