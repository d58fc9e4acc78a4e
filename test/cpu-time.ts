/** A setup file that records CPU time in the JSON report, for the summary of CI. */
import { readFileSync } from 'node:fs';
import { afterEach } from 'vitest';

const TICKS_PER_SECOND = 100;

/** The time of this process, and of the processes that it has waited for. Agents and containers are not among them. */
function cpuSeconds() {
  const stat = readFileSync('/proc/self/stat', 'latin1');
  // These are utime, stime, cutime and cstime of proc_pid_stat(5). The program's name before them may contain spaces.
  const ticks = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 15);
  return ticks.reduce((sum, field) => sum + Number(field), 0) / TICKS_PER_SECOND;
}

// Only CI asks for a report, and it runs on Linux.
if (process.env['BELT_TEST_RESULTS']) {
  const atStart = cpuSeconds();
  // The report has metadata only for tests, so each test carries the total of its file so far.
  afterEach(({ task }) => {
    task.meta.fileCpuSeconds = cpuSeconds() - atStart;
  });
}
