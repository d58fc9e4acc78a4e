/** Limits the size of the agent's log if it is a regular file (driver `local`). journald has its own limits. */
import { copyFileSync, fstatSync, ftruncateSync, readlinkSync, writeSync } from 'node:fs';

/** The maximum size of the log file, and of its rotated copy (`.1`), in bytes. */
const LOG_BYTES_MAX = 8 * 1024 * 1024;

/** Logs to `fd` (append mode), rotating to `FILE.1` at `maxBytes` bytes. Null if `fd` is not a regular file. */
export function boundedFile(fd: number, maxBytes = LOG_BYTES_MAX, file?: string): ((line: string) => void) | null {
  const stat = fstatSync(fd);
  if (!stat.isFile()) return null;
  let bytes = stat.size;
  const write = (text: Buffer): void => {
    bytes += text.length;
    if (bytes > maxBytes) {
      const path = file ?? readlinkSync(`/proc/self/fd/${fd}`);
      copyFileSync(path, `${path}.1`);
      ftruncateSync(fd);
      bytes = text.length;
    }
    writeSync(fd, text);
  };
  return (line) => {
    try {
      write(Buffer.from(`${line}\n`));
    } catch {
      // A full disk loses log lines, but must not crash the agent.
    }
  };
}
