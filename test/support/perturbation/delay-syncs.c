// Usage: delay-syncs FILE COMMAND...
//
// Delays every fsync and fdatasync of the command and its descendants by as many milliseconds as FILE has bytes,
// so that one truncate changes the delay. It uses seccomp_unotify(2) of Linux 5.19, because nats-server makes its
// system calls without libc, where LD_PRELOAD cannot intercept them.

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static int delay_file, notifications;

static off_t delay_ms(void) {
  struct stat file;
  if (fstat(delay_file, &file) != 0) err(1, "fstat");
  return file.st_size;
}

static void resume(uint64_t id) {
  struct seccomp_notif_resp response = {.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
  // ENOENT means that the caller was killed.
  if (ioctl(notifications, SECCOMP_IOCTL_NOTIF_SEND, &response) != 0 && errno != ENOENT) err(1, "resume");
}

static void *resume_later(void *id) {
  usleep(1000 * delay_ms());
  resume((uintptr_t)id);
  return NULL;
}

static void start_thread(void *(*run)(void *), void *argument) {
  pthread_t thread;
  if ((errno = pthread_create(&thread, NULL, run, argument)) != 0) err(1, "pthread_create");
  pthread_detach(thread);
}

static void *receive_syncs(void *unused) {
  for (;;) {
    struct seccomp_notif sync = {0};
    if (ioctl(notifications, SECCOMP_IOCTL_NOTIF_RECV, &sync) != 0) {
      if (errno != ENOENT && errno != EINTR) err(1, "receive");
    } else if (delay_ms() == 0) {
      resume(sync.id);
    } else {
      start_thread(resume_later, (void *)(uintptr_t)sync.id);
    }
  }
}

static int intercept_syncs(void) {
  struct sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {.len = sizeof filter / sizeof *filter, .filter = filter};
  // Without the second flag, each of Go's preemption signals would restart the delay.
  int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
}

int main(int argc, char **argv) {
  if (argc < 3) errx(2, "usage: delay-syncs FILE COMMAND...");
  if ((delay_file = open(argv[1], O_RDONLY | O_CLOEXEC)) < 0) err(1, "%s", argv[1]);
  if ((notifications = intercept_syncs()) < 0) err(1, "seccomp");
  pid_t child = fork();
  if (child < 0) err(1, "fork");
  if (child == 0) {
    execvp(argv[2], argv + 2);
    err(127, "%s", argv[2]);
  }
  start_thread(receive_syncs, NULL);
  int status;
  if (waitpid(child, &status, 0) < 0) err(1, "waitpid");
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
