/**
 * One conversation with a machine over one channel: scripts go out, lines `belt: word …` come back. The machine runs
 * `templates/bootstrap/listen.sh`.
 */
import type { Readable, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';

import { waitingFor } from '../concurrency/trace.ts';
import { within } from '../concurrency/clock.ts';
import { BeltError, cmd, type HintInput } from '../errors.ts';

/** A command running on the machine: an SSH channel, or a process in tests. */
export interface Remote {
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
  /** How the command ended; rejects where the connection was lost first. */
  readonly exit?: Promise<{ readonly code: number | null }> | undefined;
  /** Runs further commands on the same connection. Only set where one channel is too slow for a large upload. */
  readonly extraChannels?: { stream(command: string): Promise<Remote> } | undefined;
  /** Ends the command, whatever it does. */
  close(): void;
}

/** What the machine says: the first word, and the rest. */
export interface Said {
  readonly word: string;
  readonly rest: string;
}

type Ways = Readonly<Record<string, HintInput | undefined>>;

const RESUME: HintInput = { rerun: true, text: 'Rerun the command to resume.' };

/** Longest line and longest memory of error output, characters. */
const LINE_MAX = 131_072;
const ERRORS_MAX = 2_000;
/** How long stderr and the exit code may take after the first sign of an end, ms. They normally follow at once. */
const END_MS = 3_000;
/** Sayings of one conversation: a few hundred are usual. */
const SAID_MAX = 10_000;
/** All of a conversation, ms, where it is given no other time: installing an engine takes minutes. */
const WHOLE_MS = 3_600_000;

export class Conversation {
  readonly #machine: string;
  readonly #remote: Remote;
  readonly #said: Said[] = [];
  #count = 0;
  #partial = '';
  #errors = '';
  /** The end of what it wrote that is none of our words. */
  #noise = '';
  #ended: BeltError | null = null;
  #wake: (() => void) | null = null;
  /** Goes on with what waits for the machine to read. */
  #read = (): void => undefined;
  #late: NodeJS.Timeout | undefined;
  /** Resolves when all of stderr has been read. */
  readonly #errorsEnded: Promise<unknown>;
  /** The step that the machine began last. */
  #step: string | null = null;
  /** Set when stdout ended: the remote shell exited, or the connection was lost. */
  #isClosed = false;

  constructor(machine: string, remote: Remote) {
    this.#machine = machine;
    this.#remote = remote;
    this.allow();
    remote.stdout.setEncoding('utf8');
    remote.stderr.setEncoding('utf8');
    remote.stdout.on('data', (text: string) => this.#hear(text));
    remote.stderr.on('data', (text: string) => {
      this.#errors = (this.#errors + text).slice(-ERRORS_MAX);
    });
    this.#errorsEnded = finished(remote.stderr, { writable: false }).catch(() => undefined);
    const broken = (error?: Error): void =>
      this.#end(
        new BeltError(
          'unreachable',
          `Lost the connection to ${machine}${error === undefined ? '' : `: ${error.message}`}`,
          { machine, cause: error, hint: RESUME },
        ),
      );
    remote.stdout.on('error', broken);
    // A script that fails stops reading. Its report may still be unread on stdout.
    remote.stdin.on('error', (error) => {
      this.#read();
      setTimeout(() => broken(error), END_MS).unref();
    });
    const closed = (): void => {
      this.#isClosed ||= this.#ended === null;
      broken();
    };
    remote.stdout.once('close', closed).once('end', closed);
    remote.exit?.catch(() => {});
  }

  get extraChannels(): Remote['extraChannels'] {
    return this.#remote.extraChannels;
  }

  /**
   * How long it may take from now on, ms. Each saying is waited for anew, and what is sent until it is read: a machine
   * that says something now and then, or that stands still, would hold us up for ever.
   */
  allow(ms: number = WHOLE_MS): void {
    clearTimeout(this.#late);
    const end = (): void => {
      const why = `Timed out after ${Math.round(ms / 1000)}s waiting for ${this.#machine} to finish`;
      this.#end(new BeltError('timeout', why, { machine: this.#machine, hint: RESUME }));
      this.#remote.close();
    };
    this.#late = setTimeout(end, ms).unref();
  }

  /**
   * Sends a script and what it reads, in that order, holding back while the machine is slow. Rejects with
   * `unreachable`.
   */
  async send(script: string, payload: readonly Uint8Array[] = []): Promise<void> {
    const bytes = Buffer.from(script);
    const head = Buffer.concat([Buffer.from(`${bytes.length}\n`), bytes]);
    for (const chunk of [head, ...payload]) await this.raw(chunk);
  }

  /** Bytes that a script sent before is reading. A connection that is gone is noticed by {@link next}. */
  async raw(bytes: Uint8Array): Promise<void> {
    const { stdin } = this.#remote;
    if (this.#ended === null && stdin.writable && !stdin.write(bytes)) await this.#drained();
  }

  /** The next thing it says, `quiet` where it says nothing for so long, `ended` where it will not any more. */
  async hear(timeoutMs: number, signal: AbortSignal): Promise<Said | 'quiet' | 'ended'> {
    let patience: AbortSignal | null = null;
    for (;;) {
      signal.throwIfAborted();
      const said = this.#said.shift();
      if (said !== undefined) return said;
      if (this.#ended !== null) return 'ended';
      if (patience?.aborted === true) return 'quiet';
      // Only now: most of what a machine says comes at once, and each timer costs more than to read a line.
      patience ??= within(timeoutMs, signal);
      await waitingFor(`the ${this.#step ?? 'first'} step on ${this.#machine}`, this.#stir(patience));
    }
  }

  /** How it ended, and the end of what it wrote. Rejects with `unreachable` where the connection broke. */
  async lastWords(): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const [exit] = await Promise.all([briefly(this.#remote.exit), briefly(this.#errorsEnded)]);
    return { code: exit?.code ?? null, stdout: `${this.#noise}${this.#partial}`, stderr: this.#errors };
  }

  /** The next saying that begins with one of the words; others are passed over. Rejects as {@link next}. */
  async until(words: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<Said> {
    for (;;) {
      const said = await this.next(timeoutMs, signal);
      if (words.includes(said.word)) return said;
    }
  }

  /**
   * The next thing the machine says. Rejects with `remote_command` for a step that failed, `timeout`, `unreachable`, or
   * as the signal says. `ways`: what to type after the failure of a step, by its id, where that is not the same line.
   */
  async next(timeoutMs: number, signal: AbortSignal, ways: Ways = {}): Promise<Said> {
    const said = await this.hear(timeoutMs, signal);
    if (said === 'ended') throw await this.#whyEnded(ways);
    if (said === 'quiet')
      throw new BeltError(
        'timeout',
        `Timed out after ${Math.round(timeoutMs / 1000)}s without output from ${this.#machine}`,
        {
          machine: this.#machine,
          hint: RESUME,
        },
      );
    if (said.word === 'begin') this.#step = said.rest.split(/[: ]/)[0] ?? null;
    if (said.word === 'failed') {
      const [step = 'a step', code = '?'] = said.rest.split(' ');
      // stderr is a separate stream: any part of it may arrive after stdout has ended.
      await briefly(this.#errorsEnded);
      throw this.#failure(step, `exit ${code}`, ways);
    }
    return said;
  }

  close(): void {
    clearTimeout(this.#late);
    this.#read();
    this.#remote.stdin.end();
    this.#remote.close();
  }

  #hear(text: string): void {
    const lines = (this.#partial + text).split('\n');
    this.#partial = (lines.pop() ?? '').slice(0, LINE_MAX);
    for (const line of lines) {
      const [, word, rest = ''] = /^belt: (\S+) ?(.*)$/.exec(line) ?? [];
      if (word === undefined) this.#noise = `${this.#noise}${line}\n`.slice(-ERRORS_MAX);
      if (word === undefined) continue;
      this.#count += 1;
      if (this.#count <= SAID_MAX) this.#said.push({ word, rest });
    }
    if (this.#count > SAID_MAX && this.#ended === null) {
      this.#end(
        new BeltError('remote_command', `${this.#machine} sent more than ${SAID_MAX} messages during bootstrap`, {
          machine: this.#machine,
          hint: { commands: [cmd`belt ssh ${this.#machine}`], text: 'Check what runs on the machine at login.' },
        }),
      );
      this.#remote.close();
    }
    this.#wake?.();
  }

  #end(error: BeltError): void {
    clearTimeout(this.#late);
    this.#ended ??= error;
    this.#wake?.();
    this.#read();
  }

  #stir(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.#wake = null;
        signal.removeEventListener('abort', done);
        resolve();
      };
      this.#wake = done;
      signal.addEventListener('abort', done, { once: true });
    });
  }

  #drained(): Promise<void> {
    const { stdin } = this.#remote;
    return new Promise((resolve) => {
      const done = (): void => {
        stdin.off('drain', done);
        stdin.off('close', done);
        resolve();
      };
      this.#read = done;
      stdin.once('drain', done);
      stdin.once('close', done);
    });
  }

  /** A shell that was killed, for example for lack of memory, cannot report its failure, but the server does. */
  async #whyEnded(ways: Ways): Promise<BeltError | null> {
    if (!this.#isClosed) return this.#ended;
    const [exit] = await Promise.all([briefly(this.#remote.exit?.catch(() => undefined)), briefly(this.#errorsEnded)]);
    if (exit === undefined || exit.code === 0) return this.#ended;
    return this.#failure(
      this.#step ?? 'the first step',
      exit.code === null ? 'killed by a signal' : `exit ${exit.code}`,
      ways,
    );
  }

  /** `status` is the reason where the machine printed none. */
  #failure(step: string, status: string, ways: Ways): BeltError {
    const why = lastReason(this.#errors);
    return new BeltError(
      'remote_command',
      `${this.#machine}: bootstrap failed at ${step}: ${why === '' ? status : why}`,
      {
        machine: this.#machine,
        hint: ways[step] ?? cmd`belt bootstrap ${this.#machine}`,
      },
    );
  }
}

/** The value of `promise`, or undefined if it takes longer than {@link END_MS}. */
async function briefly<T>(promise: Promise<T> | undefined): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>();
  // After a stall of this process, input that has arrived meanwhile is read first.
  const timer = setTimeout(() => setImmediate(() => late.resolve(undefined)), END_MS);
  try {
    return await Promise.race([promise, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}

/** What a program's last lines say of why it ended: the error of one that threw, not the places that it passed. */
export function lastReason(errors: string): string {
  const lines = errors.trim().split('\n');
  return lines.findLast((line) => /^\w*Error\b.*: /.test(line)) ?? lines.slice(-3).join(' / ');
}
