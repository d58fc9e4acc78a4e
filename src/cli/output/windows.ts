/** belt requires Unix sockets, file modes and a POSIX shell, so on Windows it only prints where to get them. */
export function refuseWindows(): void {
  process.stderr.write(
    'belt does not run on Windows itself. Install and run it in WSL: https://learn.microsoft.com/windows/wsl/install\n',
  );
  process.exitCode = 1;
}
