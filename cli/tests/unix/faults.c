// A preloaded library that plays a faulty resolver, a faulty disk and a wrong clock. It sends no DNS query.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found) {
    fprintf(stderr, "resolving %s\n", name);
    if (access("no-names", F_OK) == 0) {
        return EAI_NONAME;
    }
    while (strcmp(name, "hung.invalid") == 0) {
        pause();
    }
    if (strcmp(name, "slow.invalid") == 0) {
        sleep(6);
    }
    return ((typeof(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo"))("127.0.0.1", port, hints, found);
}

int fdatasync(int file) {
    if (access("over-quota", F_OK) == 0) {
        errno = EDQUOT;
        return -1;
    }
    while (access("frozen", F_OK) == 0) {
        usleep(10000);
    }
    return fsync(file);
}

int fsync(int file) {
    if (access("no-syncs", F_OK) == 0) {
        errno = EIO;
        return -1;
    }
    return ((typeof(&fsync))dlsym(RTLD_NEXT, "fsync"))(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static typeof(&clock_gettime) original;
    if (original == NULL) {
        original = dlsym(RTLD_NEXT, "clock_gettime");
    }

    int result = original(clock, time);
    const char *offset = getenv("CLOCK_OFFSET_SECONDS");
    if (clock == CLOCK_REALTIME && offset != NULL) {
        time->tv_sec += atol(offset);
    }
    return result;
}
