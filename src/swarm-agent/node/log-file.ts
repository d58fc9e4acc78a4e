/** The agent's output where it is a plain file (driver `local`; journald has limits of its own): it ends at a size. */
import { copyFileSync, fstatSync, ftruncateSync, readlinkSync, writeSync } from 'node:fs';

/** Bytes of the file, and of the one before it (`.1`). */
const LOG_BYTES_MAX = 8 * 1024 * 1024;

/** Logs to `fd` (append mode), rotating to `FILE.1` at `most` bytes. Null if `fd` is not a regular file. */
export function boundedFile(fd: number, most = LOG_BYTES_MAX, file?: string): ((line: string) => void) | null {
  const stat = fstatSync(fd);
  if (!stat.isFile()) return null;
  let bytes = stat.size;
  const write = (text: Buffer): void => {
    bytes += text.length;
    if (bytes > most) {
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
      // A full disk costs lines of the log, not the agent.
    }
  };
}
