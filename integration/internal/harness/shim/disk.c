/*
 * Preloaded into a server, this shim replaces fdatasync with a sleep. The size
 * of the file DISK_SHIM_FILE is the length of the sleep in milliseconds.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

int fdatasync(int fd) {
	(void)fd;
	const char *path = getenv("DISK_SHIM_FILE");
	struct stat control;
	if (!path || stat(path, &control))
		abort();
	struct timespec left = {control.st_size / 1000, control.st_size % 1000 * 1000000};
	while (nanosleep(&left, &left) && errno == EINTR)
		continue;
	return 0;
}
