/*
 * Preloaded before disk.c, this shim records how much of a file each fsync has
 * made durable, in the file's extended attribute user.synced. It records nothing
 * while the file POWER_SHIM_IGNORE exists.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static int (*wait_for_disk)(int);

__attribute__((constructor)) static void find_disk_shim(void) {
	*(void **)&wait_for_disk = dlsym(RTLD_NEXT, "fdatasync");
}

int fdatasync(int fd) {
	const char *ignore = getenv("POWER_SHIM_IGNORE");
	if (!ignore)
		abort();
	/* Bytes that another thread appends during the wait are not durable. */
	struct stat before;
	if (fstat(fd, &before) || wait_for_disk(fd))
		return -1;
	if (!S_ISREG(before.st_mode) || access(ignore, F_OK) == 0)
		return 0;
	char size[24];
	int length = snprintf(size, sizeof size, "%lld", (long long)before.st_size);
	return fsetxattr(fd, "user.synced", size, length, 0);
}

int fsync(int fd) { return fdatasync(fd); }
