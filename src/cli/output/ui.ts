/**
 * The only place that prints. Results go to stdout, everything else to stderr; with `--json` stdout holds one JSON
 * document and nothing else.
 */
import { inPhase, waitingFor } from '../../concurrency/trace.ts';
import type { HintInput } from '../../hint.ts';
import { EventEmitter, once } from 'node:events';

import { errorDocument, errorLines, ownLines } from './error-text.ts';
import { type Columns, tableOf } from './table.ts';
import type { Report } from '../../machines/progress.ts';
import { runWithProgress } from './progress.ts';
import { runWithEvents } from './progress-events.ts';
import { ask, askLine } from './confirm.ts';
import { foldText, widthOf } from './fold.ts';
import { printable } from './printable.ts';
import { BeltError } from '../../errors.ts';
import { redact } from '../../input/secrets.ts';
import { escapeControls, toJson } from './serialize.ts';

/** Where output goes; in tests two strings. */
export interface Output {
  write(text: string | Uint8Array): unknown;
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
}

export interface UiOptions {
  readonly stdout: Output;
  readonly stderr: Output;
  /** Where a confirmation is read from; its `isTTY` decides whether one can be asked for. */
  readonly stdin: NodeJS.ReadStream | null;
  readonly json: boolean;
  readonly debug: boolean;
  readonly yes: boolean;
  /** How far things are, and notes: for people (`auto`), a JSON document a line (`json`), or progress not at all. */
  readonly progress?: 'auto' | 'json' | 'none' | undefined;
  /** Colour is for terminals, and not where NO_COLOR is set (no-color.org). */
  readonly color: boolean;
  /** False for a terminal that cannot move its cursor, or whose output is kept as a log. */
  readonly redraws?: boolean | undefined;
  /** Progress of what ends sooner is not shown, milliseconds; a second where left out. */
  readonly showAfterMs?: number | undefined;
  /** Values that are removed from errors and warnings. */
  readonly secrets?: readonly string[] | undefined;
  /** Completes the commands that a message suggests. */
  readonly suggest?: ((text: string) => string) | undefined;
  /** Calls a question off. */
  readonly signal?: AbortSignal | undefined;
  /** Shows lines by a pager; false where there is none. */
  readonly page?: ((lines: readonly string[]) => boolean) | undefined;
}

/** What a command prints with. */
export interface Ui {
  readonly json: boolean;
  /** One line of a result on stdout; nothing with `--json`. */
  line(text: string): void;
  /** As `line`, a sentence: broken between words where the terminal is narrower. */
  text(text: string): void;
  /** Completes the commands in `text`. Sentences, notes, warnings and errors pass through this by themselves. */
  suggest(text: string): string;
  /** A result: with `--json` the document on stdout, else what `render` prints. */
  report(document: unknown, render: (ui: Ui) => void): void;
  /** `paged`: one that is longer than the terminal is shown by the user's pager. */
  table<Row>(rows: readonly Row[], columns: Columns<Row>, paged?: boolean): void;
  /** Something worth knowing, on stderr; `code` is its stable name, for programs. */
  note(text: string, code?: string): void;
  warn(text: string, code?: string): void;
  /** The codes of all warnings so far. */
  readonly warned: ReadonlySet<string>;
  error(error: unknown): void;
  /** Bytes of a remote command, untouched. Who has more of them waits until the reader has taken these. */
  raw(stream: 'stdout' | 'stderr', bytes: Uint8Array | string): Promise<void> | void;
  /** As `raw`, for lines that others have written into a log: they move no cursor. */
  logged(stream: 'stdout' | 'stderr', text: Uint8Array | string): Promise<void> | void;
  /**
   * Runs `act` and shows how far it is: live on a terminal, a line now and then on a pipe, nothing with `--json`. What
   * takes under a second shows nothing. `total` is the count of machines, null when it is not known.
   */
  progress<T>(title: string, total: number | null, act: (report: Report) => Promise<T>, code?: string): Promise<T>;
  /** Leaves a finished step on a terminal, above the progress that is being shown. */
  finished(text: string): void;
  /** A line for programs that follow: nothing without `--progress json`. */
  event(document: unknown): void;
  /**
   * Asks once on a terminal; with `--yes` nothing is asked; on a pipe without it, and on "no", throws `protected`.
   * `instead`: the command that says yes to this question; `--yes` does not.
   */
  confirm(question: string, instead?: HintInput): Promise<void>;
  /** Asks for a word on a terminal; an empty answer, `--yes` and a pipe give `fallback`. */
  prompt(question: string, fallback: string): Promise<string>;
  /** Asks for yes or no on a terminal. An empty answer gives `fallback`. `--yes` and a pipe give null. */
  choose(question: string, fallback: boolean): Promise<boolean | null>;
}

export function createUi(options: UiOptions): Ui {
  const { stdout, stderr, json, suggest = (text) => text } = options;
  const out = (text: string): void => void stdout.write(`${text}\n`);
  const err = (text: string): void => void stderr.write(`${text}\n`);
  const events = options.progress === 'json';
  const safe = (text: string): string => redact(text, options.secrets);
  const event = (document: unknown): void =>
    err(
      escapeControls(
        JSON.stringify(document, (_key, value: unknown) => (typeof value === 'string' ? safe(value) : value)),
      ),
    );
  const folded = (text: string): string => foldText(printable(safe(text)), widthOf(stderr));
  const say = (text: string): void => err(folded(ownLines(text)));
  const paint = (code: number, text: string): string =>
    options.color && stderr.isTTY === true ? `\u001b[${code}m${text}\u001b[39m` : text;
  const warned = new Set<string>();
  /** Finished steps that the outermost progress has yet to show; null while there is none. */
  let finished: string[] | null = null;
  const ui: Ui = {
    json,
    line: (text) => {
      if (!json) out(printable(text));
    },
    text: (text) => ui.line(foldText(suggest(text), widthOf(stdout))),
    suggest,
    report: (document, render) => {
      if (json) out(toJson(document));
      else render(ui);
    },
    table: (rows, columns, paged = false) => {
      const lines = tableOf(rows, columns, widthOf(stdout));
      const isLong = paged && stdout.isTTY === true && lines.length >= (stdout.rows ?? Infinity);
      if (!isLong || options.page?.(lines) !== true) lines.forEach(ui.line);
    },
    note: (text, code = 'note') => {
      const message = code === 'hook_says' ? text : suggest(text);
      return events ? event({ event: 'note', code, message }) : say(message);
    },
    warned,
    warn: (text, code = 'warning') => {
      warned.add(code);
      if (events) return event({ event: 'warning', code, message: suggest(text) });
      const name = 'belt: warning:';
      err(paint(33, name) + folded(`${name} ${ownLines(suggest(text))}`).slice(name.length));
    },
    error: (error) => {
      if (json || events) {
        const document = errorDocument(error);
        return event({ ...document, message: suggest(document.message), next: suggest(document.next) });
      }
      errorLines(error, options.debug)
        .map(suggest)
        .map(safe)
        .forEach((text, at) => err(at === 0 ? paint(31, folded(text)) : printable(text)));
    },
    raw: (stream, bytes) => passOn(stream === 'stdout' ? stdout : stderr, bytes, options.signal),
    logged: (stream, text) => ui.raw(stream, printable(String(text))),
    progress: (title, total, work, code = 'work') => {
      const act: typeof work = (report) => inPhase(title, () => work(report));
      if (events) return runWithEvents({ code, title, total, write: event }, act);
      const silent = json || options.progress === 'none';
      // A terminal without a size, as in many CI jobs, reports 0 columns. The spinner would wrap after each character.
      const live = stderr.isTTY === true && stderr.columns !== 0 && options.redraws !== false ? stderr : null;
      const how = { title, total, silent, live, write: say, showAfterMs: options.showAfterMs };
      if (live === null || silent || finished !== null) return runWithProgress(how, act);
      finished = [];
      return runWithProgress({ ...how, finished }, act).finally(() => (finished = null));
    },
    finished: (text) => void finished?.push(text),
    event: (document) => {
      if (events) event(document);
    },
    ...questions(options),
  };
  return ui;
}

/** Writes; what it gives resolves when the reader wants more, or the line was ended. */
function passOn(output: Output, bytes: Uint8Array | string, signal?: AbortSignal): Promise<void> | void {
  if (output.write(bytes) !== false || !(output instanceof EventEmitter)) return;
  return once(output, 'drain', signal === undefined ? {} : { signal }).then(
    () => undefined,
    () => undefined,
  );
}

/** Questions on the terminal. `options.stdin` is looked at only where there is one to ask. */
function questions(options: UiOptions): Pick<Ui, 'confirm' | 'prompt' | 'choose'> {
  const { stderr, signal } = options;
  const write = (text: string): void => void stderr.write(text);
  const terminal = () => (stderr.isTTY === true && options.stdin?.isTTY === true ? options.stdin : null);
  return {
    confirm: async (question, instead) => {
      if (options.yes && instead === undefined) return;
      const input = terminal();
      if (input === null)
        throw new BeltError('protected', `Confirmation required, but stdin is not a terminal: ${question}`, {
          hint: instead ?? 'Pass --yes to confirm.',
          reason: instead === undefined ? 'confirmation' : undefined,
        });
      if (!(await waitingFor('your answer', ask(input, write, foldText(printable(question), widthOf(stderr)), signal))))
        throw new BeltError('protected', 'Cancelled. Nothing was changed.', { hint: instead });
    },
    prompt: async (question, fallback) => {
      const input = options.yes || options.json ? null : terminal();
      if (input === null) return fallback;
      const answer = await askLine(input, write, `${question} [${fallback}] `, signal);
      return answer?.trim() || fallback;
    },
    choose: async (question, fallback) => {
      const input = options.yes || options.json ? null : terminal();
      if (input === null) return null;

      const text = `${foldText(printable(question), widthOf(stderr))} [${fallback ? 'Y/n' : 'y/N'}] `;
      for (;;) {
        const answer = (await askLine(input, write, text, signal))?.trim().toLowerCase();
        if (answer === undefined) throw new BeltError('protected', 'Cancelled. Nothing was changed.');
        if (/^(y|yes|n|no|)$/.test(answer)) return answer === '' ? fallback : answer.startsWith('y');
      }
    },
  };
}
