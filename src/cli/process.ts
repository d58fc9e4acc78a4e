/** Real time, real terminal, signals; everything else is in `run.ts`. */
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { isatty } from 'node:tty';

import { BeltError, type ErrorCode, EXIT, cmd, type HintInput } from '../errors.ts';
import { readStdin } from '../files/read-stdin.ts';
import { createUi, type Ui } from './output/ui.ts';
import { splitLine } from './args/split.ts';
import { ALL_COMMANDS } from './commands.ts';
import { run } from './run.ts';
import { ADDRESS_ATTEMPT_MS } from '../net/address-families.ts';

/** How long what is left over may take to end by itself, ms. */
const LINGER_MS = 1_000;

/** Runs the line this process was started with and sets its exit code. */
export async function main(): Promise<void> {
  // Concurrent calls share emitters, and Node.js warns from the eleventh listener on.
  setMaxListeners(0);
  setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_ATTEMPT_MS);
  const stop = new AbortController();
  let interrupts = 0;
  // nohup leaves a line no terminal whose end could matter to it, and Node.js undoes what else nohup does.
  const hasTerminal = [0, 1, 2].some(isatty);
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(name, () => {
      if (name === 'SIGHUP' && !hasTerminal) return;
      interrupts += 1;
      // The first lets the command save and say what is done; who asks twice wants out now.
      if (interrupts > 1) process.exit(130);
      stop.abort(new BeltError('interrupted', 'Interrupted', { cause: name }));
    });
  }
  // Where it is not heard how far a line is (a closed terminal, a `tee` that Ctrl-C ended first) nothing else is lost.
  process.stderr.on('error', () => undefined);
  process.stdout.on('error', ({ code, message }: NodeJS.ErrnoException) => {
    // A reader that left (`belt exec … | grep -q`) is no failure of ours.
    if (code === 'EPIPE' && passesOn(process.argv.slice(2))) process.exit(0);
    // What changes something must not end between two steps: it stops as at Ctrl-C.
    if (code === 'EPIPE' || code === 'EIO')
      return stop.abort(new BeltError('interrupted', 'Interrupted because stdout was closed', { cause: code }));
    const isFull = code === 'ENOSPC' || code === 'EDQUOT';
    complain(`Failed to write to stdout: ${message}`, cmd`df -h .`, isFull ? 'disk' : 'failed');
    if (!ownsTask(process.argv.slice(2))) process.exit(EXIT.failed);
    process.once('exit', () => (process.exitCode = EXIT.failed));
    stop.abort(new BeltError('interrupted', 'Interrupted', { cause: code }));
  });
  const cwd = currentFolder();
  if (cwd === null) return void (process.exitCode = EXIT.failed);
  // Processes of belt's own stand elsewhere and would read a relative one otherwise.
  const { HOME: home } = process.env;
  // An empty one is none: the system knows the user's own.
  if (home === '') delete process.env['HOME'];
  else if (home !== undefined && !path.isAbsolute(home)) process.env['HOME'] = path.resolve(cwd, home);

  // As far above the sources as above what is built from them (dist/lib).
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
    version: string;
  };
  const pipedStdin = () => (process.stdin.isTTY ? null : process.stdin);
  const ports = { cwd, env: process.env, now: Date.now, signal: stop.signal, readStdin, pipedStdin };
  // Where the event loop ends before `run` does.
  process.exitCode = EXIT.failed;
  process.exitCode = await run(
    process.argv.slice(2),
    {
      stdout: process.stdout,
      stderr: process.stderr,
      // Made when it is first asked for, which costs more than all that `belt --help` does.
      get stdin() {
        return process.stdin;
      },
    },
    ports,
    version,
  );
  // A clone is as new as its commit.
  if (process.exitCode === EXIT.done && process.stderr.isTTY && !import.meta.url.endsWith('.ts')) {
    const notice = (await import('../operations/cluster/update-notice.ts')).updateNotice(
      version,
      process.env,
      Date.now(),
    );
    if (notice !== null) plainUi().note(notice);
  }
  endSoon(stop.signal);
}

/**
 * A connection that its other end does not let go of is not waited for; a slow reader of what was printed is, until
 * Ctrl-C.
 */
function endSoon(signal: AbortSignal): void {
  const isOver = (): boolean => signal.aborted || process.stdout.writableLength + process.stderr.writableLength === 0;
  setTimeout(() => (isOver() ? process.exit() : endSoon(signal)), LINGER_MS).unref();
}

/** Whether a line passes on what machines say, which may never end, and does nothing else. */
export function passesOn(argv: readonly string[]): boolean {
  const { entry } = splitLine(argv, ALL_COMMANDS);
  return (entry?.rest !== undefined && !ownsTask(argv)) || entry?.path === 'logs';
}

/** Whether the command starts a task that it must remove before it exits. */
const ownsTask = (argv: readonly string[]): boolean => splitLine(argv, ALL_COMMANDS).entry?.path === 'service run';

/** Where belt was started; null, and said, where that folder has been removed since. */
function currentFolder(): string | null {
  try {
    return process.cwd();
  } catch {
    complain('The current directory no longer exists', cmd`cd`);
    return null;
  }
}

/** Says what keeps a line from being run at all. */
function complain(message: string, hint: HintInput, code: ErrorCode = 'failed'): void {
  plainUi().error(new BeltError(code, message, { hint }));
}

/** For what is said before a line is read or after it was run. */
function plainUi(): Ui {
  const json = process.argv.includes('--json');
  const { stdout, stderr } = process;
  return createUi({ stdout, stderr, stdin: null, json, debug: false, yes: false, color: false });
}
