// Runs a command as if its disk were slower: every fsync and fdatasync waits before it begins.
//
//     slow-sync MICROSECONDS COMMAND [ARGUMENTS]
//
// It intercepts the system calls with seccomp (see seccomp_unotify(2), Linux 5.5), so it treats all servers alike,
// including Go programs, which a preloaded library would miss. The command keeps this process's ID.
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

// Syncs from different threads wait at the same time, as they do on network storage.
enum { concurrent_syncs = 16 };
static int listener, delay_us;

static int check(int result, const char *what) {
  if (result >= 0) return result;
  perror(what);
  exit(1);
}

static void *delay_syncs(void *unused) {
  for (;;) {
    struct seccomp_notif call = {0};
    int received = ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call);
    if (received < 0 && (errno == EINTR || errno == ENOENT)) continue;
    check(received, "slow-sync: receive");
    usleep(delay_us);
    struct seccomp_notif_resp response = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response); // It fails if a signal has interrupted the caller.
  }
  return unused;
}

int main(int argc, char **argv) {
  if (argc < 3) return 2;
  delay_us = atoi(argv[1]);
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  // Without SPEC_ALLOW, some kernels turn on mitigations that slow down the whole process.
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  check(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "slow-sync: prctl");
  listener = check(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter), "slow-sync: seccomp");
  pid_t command = getpid();
  if (check(fork(), "slow-sync: fork") > 0) check(execvp(argv[2], argv + 2), argv[2]);

  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != command) return 0;
  prctl(PR_SET_TIMERSLACK, 1);
  pthread_t thread;
  for (int i = 1; i < concurrent_syncs; i++) pthread_create(&thread, NULL, delay_syncs, NULL);
  delay_syncs(NULL);
}
