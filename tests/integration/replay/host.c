/* Preloaded into dblock. Its clocks stand still at the numbers in $HOST_FILE, and SIGURG says that
 * they have moved. libfaketime cannot do this, because a timerfd keeps the kernel's time. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { MILLI = 1000000, SECOND = 1000000000, DESCRIPTORS = 256 };

/* The clocks are in milliseconds. */
static const volatile struct { int64_t boot, day, is_cut_off; } *host;
static long (*kernel)(long, ...);
static int (*real_clock)(clockid_t, struct timespec *);
/* The deadline of each timerfd in nanoseconds, or 0. */
static volatile int64_t deadlines[DESCRIPTORS];
/* How often the clocks have moved. Sleepers wait on it: futex(2). */
static volatile int moves;
static uint64_t seed;

static int64_t now(void) { return host->boot * MILLI; }

static int64_t nanoseconds(const struct timespec *time) {
    return (int64_t)time->tv_sec * SECOND + time->tv_nsec;
}

static void fire_if_due(int timer) {
    struct itimerspec long_ago = {.it_value.tv_nsec = 1};
    if (deadlines[timer] && deadlines[timer] <= now()) {
        deadlines[timer] = 0;
        kernel(SYS_timerfd_settime, timer, TIMER_ABSTIME, &long_ago, NULL);
    }
}

static void on_move(int signal) {
    int error = errno;
    for (int timer = 0; timer < DESCRIPTORS; timer++) fire_if_due(timer);
    moves++;
    kernel(SYS_futex, &moves, FUTEX_WAKE_PRIVATE, INT_MAX);
    errno = error;
}

__attribute__((constructor)) static void begin(void) {
    kernel = dlsym(RTLD_NEXT, "syscall");
    real_clock = dlsym(RTLD_NEXT, "clock_gettime");
    seed = strtoull(getenv("CALL_NUMBER"), NULL, 10);
    int file = open(getenv("HOST_FILE"), O_RDONLY);
    host = mmap(NULL, sizeof *host, PROT_READ, MAP_SHARED, file, 0);
    close(file);
    sigaction(SIGURG, &(struct sigaction){.sa_handler = on_move, .sa_flags = SA_RESTART}, NULL);
    /* The job and the recipient keep the real time. */
    unsetenv("LD_PRELOAD");
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock != CLOCK_BOOTTIME && clock != CLOCK_REALTIME) return real_clock(clock, time);
    int64_t millis = clock == CLOCK_BOOTTIME ? host->boot : host->day;
    *time = (struct timespec){millis / 1000, millis % 1000 * MILLI};
    return 0;
}

/* dblock sets its timers through syscall(2), always to a moment on CLOCK_BOOTTIME. */
long syscall(long number, ...) {
    long word[6];
    va_list words;
    va_start(words, number);
    for (int place = 0; place < 6; place++) word[place] = va_arg(words, long);
    va_end(words);
    if (number != SYS_timerfd_settime)
        return kernel(number, word[0], word[1], word[2], word[3], word[4], word[5]);
    int timer = word[0];
    if (timer >= DESCRIPTORS) abort();
    long result = kernel(number, timer, 0, &(struct itimerspec){0}, NULL);
    deadlines[timer] = nanoseconds(&((struct itimerspec *)word[2])->it_value);
    fire_if_due(timer);
    return result;
}

int nanosleep(const struct timespec *length, struct timespec *left) {
    /* Such a pause polls for another process, which takes no time here. */
    if (nanoseconds(length) <= 10 * MILLI) return sched_yield();
    int64_t end = now() + nanoseconds(length);
    for (int seen = moves; now() < end; seen = moves)
        kernel(SYS_futex, &moves, FUTEX_WAIT_PRIVATE, seen, NULL);
    return 0;
}

/* Rust passes only lengths, never TIMER_ABSTIME. */
int clock_nanosleep(clockid_t clock, int flags, const struct timespec *length, struct timespec *left) {
    return nanosleep(length, left);
}

/* Makes the jitter of the main thread, which decides who takes a job over, the same in each replay. */
ssize_t getrandom(void *bytes, size_t count, unsigned flags) {
    static __thread unsigned short state[3];
    static __thread int is_seeded;
    if (!is_seeded++) {
        uint64_t own = (seed << 22 | (gettid() == getpid() ? 0 : gettid())) * 0x9e3779b97f4a7c15;
        for (int place = 0; place < 3; place++) state[place] = own >> (48 - 16 * place);
    }
    for (size_t place = 0; place < count; place++) ((char *)bytes)[place] = nrand48(state) >> 23;
    return count;
}

/* A proxy could only accept and close, which dblock takes for a server that is starting. */
int connect(int socket, const void *address, unsigned length) {
    if (!host->is_cut_off) return kernel(SYS_connect, socket, address, length);
    errno = ECONNREFUSED;
    return -1;
}
