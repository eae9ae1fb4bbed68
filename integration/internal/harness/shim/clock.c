/*
 * The wall clock as a file says it is: preloaded into a server, this shim adds
 * an offset, and a rate, to what the kernel tells. Monotonic clocks are left
 * alone.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

/* wall = kernel + offset + (kernel - since) * ppm / 1e6, in nanoseconds.
 * version is odd while the rest is being written. */
struct control {
	uint64_t version;
	int64_t offset, since, ppm;
};

static struct control *control;

__attribute__((constructor)) static void map_control(void) {
	const char *path = getenv("CLOCK_SHIM_FILE");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	if (fd < 0)
		return;
	void *p = mmap(NULL, sizeof(struct control), PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
	if (p != MAP_FAILED)
		control = p;
}

static int kernel_clock(clockid_t id, struct timespec *t) {
	return syscall(SYS_clock_gettime, id, t);
}

/* Redis reads the clock several times per command, and libc needs no system
 * call for that. The lookup cannot wait for the first read: it allocates memory,
 * and the server's allocator asks for the time itself. */
static int (*real_clock)(clockid_t, struct timespec *) = kernel_clock;

__attribute__((constructor)) static void find_libc_clock(void) {
	void *libc_clock = dlsym(RTLD_NEXT, "clock_gettime");
	if (libc_clock)
		real_clock = libc_clock;
}

static int64_t wall(clockid_t id) {
	struct timespec t;
	real_clock(id, &t);
	int64_t now = (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
	if (!control)
		return now;
	struct control c;
	do {
		c.version = __atomic_load_n(&control->version, __ATOMIC_ACQUIRE);
		c.offset = __atomic_load_n(&control->offset, __ATOMIC_ACQUIRE);
		c.since = __atomic_load_n(&control->since, __ATOMIC_ACQUIRE);
		c.ppm = __atomic_load_n(&control->ppm, __ATOMIC_ACQUIRE);
	} while (c.version % 2 || c.version != __atomic_load_n(&control->version, __ATOMIC_ACQUIRE));
	if (c.ppm)
		now += (now - c.since) / 1000 * c.ppm / 1000;
	return now + c.offset;
}

int clock_gettime(clockid_t id, struct timespec *t) {
	if (id != CLOCK_REALTIME && id != CLOCK_REALTIME_COARSE)
		return real_clock(id, t);
	int64_t now = wall(id);
	t->tv_sec = now / 1000000000;
	t->tv_nsec = now % 1000000000;
	return 0;
}

int gettimeofday(struct timeval *restrict t, void *restrict zone) {
	(void)zone;
	int64_t now = wall(CLOCK_REALTIME);
	t->tv_sec = now / 1000000000;
	t->tv_usec = now % 1000000000 / 1000;
	return 0;
}

time_t time(time_t *t) {
	time_t now = wall(CLOCK_REALTIME) / 1000000000;
	if (t)
		*t = now;
	return now;
}
