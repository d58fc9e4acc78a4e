/*
 * Preloaded into user-mode Linux. Version 6.12 restores a process's vector registers from a buffer of a fixed size, but
 * the host only accepts its own size, which is larger on processors with AMX. The guest would panic at its first
 * process ("ptrace set fp regs failed"). This pads the buffer.
 */
#include <elf.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>
#include <errno.h>
#include <linux/ptrace.h>

#define FEATURES_OFFSET 512
#define AMX_FEATURES (3ULL << 17)

static _Alignas(64) char padded[32768];
static size_t host_size;

static long set_registers(int pid, const struct iovec *given) {
  if (host_size == 0) {
    struct iovec whole = {padded, sizeof padded};
    if (syscall(SYS_ptrace, PTRACE_GETREGSET, pid, NT_X86_XSTATE, &whole) < 0) return -1;
    host_size = whole.iov_len;
  }

  struct iovec whole = {padded, host_size};
  memcpy(padded, given->iov_base, given->iov_len < host_size ? given->iov_len : host_size);
  *(uint64_t *)(padded + FEATURES_OFFSET) &= ~AMX_FEATURES;
  return syscall(SYS_ptrace, PTRACE_SETREGSET, pid, NT_X86_XSTATE, &whole);
}

long ptrace(int request, int pid, void *address, void *data) {
  if (request == PTRACE_SETREGSET && (uintptr_t)address == NT_X86_XSTATE) return set_registers(pid, data);
  if (request < PTRACE_PEEKTEXT || request > PTRACE_PEEKUSR) return syscall(SYS_ptrace, request, pid, address, data);

  /* The C library returns the word that these requests read. */
  long word;
  if (syscall(SYS_ptrace, request, pid, address, &word) < 0) return -1;
  errno = 0;
  return word;
}

/* The kernel reboots by executing itself. It would inherit its open tap device, and then fail to open that again. */
__attribute__((constructor)) static void close_inherited_files(void) { syscall(SYS_close_range, 3, ~0U, 0); }
