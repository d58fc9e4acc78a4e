/**
 * The objects of a log store: `SOURCE/HOUR/FIRST_LAST_ID_TASK.jsonl.gz.age`, each with a stretch of one log. A source is
 * `services/NAME` or `UNIT/MACHINE`. A gap can span many hours, so gaps have the folder `gaps` instead of an hour.
 */
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { hash } from 'node:crypto';

import { eachOf } from '../../concurrency/fan-out.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import { type FileStore, readWhole } from '../../files/file-store.ts';
import { noteSpent } from '../../files/spent-buffers.ts';
import { decrypt, encrypt, type Identities, recipientsOf } from '../../swarm/recovery/backup-keys.ts';
import { EARLIEST, type LineBatches, type LogLine } from './log-line.ts';
import type { LogQuery } from './log-query.ts';

export const JOURNAL_UNITS = ['agent', 'engine', 'kernel'] as const;

/** An object ends after the line that reaches this size, before compression. */
const OBJECT_BYTES = 2 << 20;
/** Fits the longest line, if each of its characters is escaped. */
const OBJECT_BYTES_MAX = OBJECT_BYTES + (512 << 10);
const BATCH_LINES = 500;
const GAPS = 'gaps';
const NAME = /^([\dT-]{17}\.\d{9}Z)_([\dT-]{17}\.\d{9}Z)_([a-z0-9]+)_([\w.-]+)\.jsonl\.gz\.age$/;
const NEWLINE = 10;

/** The first key selects the folder, so clusters can share a prefix, and a restored cluster continues its own logs. */
export const logFolder = (recipient: string): string => `logs-${hash('sha256', recipient).slice(0, 16)}`;

/** The folder and the recipient of new lines. `keys` has the newest first. */
export async function logPlaceOf(keys: readonly string[]): Promise<{ folder: string; recipient: string }> {
  const recipients = await recipientsOf({ file: "the cluster's log key", keys: [...keys] });
  return { folder: logFolder(recipients.at(-1) ?? ''), recipient: recipients[0] ?? '' };
}

const hourOf = (time: string): string => time.slice(0, 13);
const withColons = (time: string): string => time.replace(/T(\d\d)(\d\d)/, 'T$1:$2:');

export interface LogWriter {
  readonly store: FileStore;
  readonly recipient: string;
}

async function putObject(writer: LogWriter, folder: string, first: LogLine, last: string, json: Buffer): Promise<void> {
  const name = `${first.time}_${last}_${first.id}_${first.task}.jsonl.gz.age`.replaceAll(/[^\w.-]/g, '');
  const packed = await promisify(gzip)(json, { level: 3, chunkSize: 1 << 18 });
  await writer.store.put(`${folder}/${name}`, await encrypt(packed, [writer.recipient]));
}

export function putGap(writer: LogWriter, source: string, gap: LogLine & { readonly until: string }): Promise<void> {
  return putObject(writer, `${source}/${GAPS}`, gap, gap.until, Buffer.from(`${JSON.stringify(gap)}\n`));
}

/** Divides the lines of one log into objects. */
export class ObjectBuffer {
  /** The size of all added lines, as JSON. */
  bytes = 0;
  readonly #writer: LogWriter;
  readonly #source: string;
  #json: Buffer | undefined;
  #length = 0;
  #first: LogLine | undefined;
  #last = '';

  constructor(writer: LogWriter, source: string) {
    this.#writer = writer;
    this.#source = source;
  }

  async add(lines: readonly LogLine[]): Promise<void> {
    for (const line of lines) {
      if (this.#length >= OBJECT_BYTES || hourOf(line.time) !== hourOf(this.#last)) await this.flush();

      this.#json ??= Buffer.allocUnsafe(OBJECT_BYTES_MAX);
      const written = this.#json.write(`${JSON.stringify(line)}\n`, this.#length);
      this.#length += written;
      this.bytes += written;
      this.#first ??= line;
      this.#last = line.time;
    }
  }

  async flush(): Promise<void> {
    if (this.#first === undefined || this.#json === undefined) return;

    const folder = `${this.#source}/${hourOf(this.#last)}`;
    await putObject(this.#writer, folder, this.#first, this.#last, this.#json.subarray(0, this.#length));
    this.#first = undefined;
    this.#length = 0;
  }
}

export interface LogObject {
  readonly name: string;
  readonly first: string;
  readonly last: string;
  readonly id: string;
  readonly task: string;
  readonly isGap: boolean;
}

export async function subfolders(store: FileStore, folder: string): Promise<string[]> {
  return (await store.list(folder)).flatMap(({ name }) => /^(\w[\w.-]*)\/$/.exec(name)?.[1] ?? []);
}

/** The objects that overlap a period. Files with other names are ignored. */
export async function listObjects(
  store: FileStore,
  source: string,
  { since, until }: Pick<LogQuery, 'since' | 'until'>,
): Promise<LogObject[]> {
  const isWanted = (folder: string): boolean => folder === GAPS || (folder >= hourOf(since) && folder <= hourOf(until));
  const objects: LogObject[] = [];
  await eachOf((await subfolders(store, source)).filter(isWanted), async (folder) => {
    for (const file of await store.list(`${source}/${folder}`)) {
      const [name, from = '', to = '', id = '', task = ''] = NAME.exec(file.name) ?? [];
      const first = withColons(from);
      const last = withColons(to);
      if (name !== undefined && first < until && last >= since)
        objects.push({ name: `${source}/${folder}/${name}`, first, last, id, task, isGap: folder === GAPS });
    }
  });
  return objects;
}

/** Deletes the objects whose last line is older than `before`. */
export async function expireObjects(store: FileStore, before: string): Promise<void> {
  for (const kind of ['services', ...JOURNAL_UNITS])
    for (const name of await subfolders(store, kind)) {
      const objects = await listObjects(store, `${kind}/${name}`, { since: EARLIEST, until: before });
      await eachOf(
        objects.filter(({ last }) => last < before),
        (object) => store.remove(object.name),
      );
    }
}

/** Returns a function that finds the next of `words`, or -1. Without words, every position matches. */
function wordFinder(json: Buffer, words: readonly string[]): (start: number) => number {
  if (words.length === 0) return (start) => start;

  const found = words.map((word) => ({ word, at: json.indexOf(word) }));
  return (start) => {
    let first = -1;
    for (const one of found) {
      if (one.at >= 0 && one.at < start) one.at = json.indexOf(one.word, start);
      if (one.at >= 0 && (first < 0 || one.at < first)) first = one.at;
    }
    return first;
  };
}

/** Parsing takes longer than everything else, so only the lines with one of `words` are parsed. */
function* parseLines(json: Buffer, words: readonly string[]): Iterable<LogLine[]> {
  const find = wordFinder(json, words);
  let batch: LogLine[] = [];
  for (let start = 0; start < json.length;) {
    const found = find(start);
    if (found < 0) break;

    if (found > start) start = json.lastIndexOf(NEWLINE, found) + 1;
    const end = json.indexOf(NEWLINE, found) + 1 || json.length;
    const line = JSON.parse(json.toString('utf8', start, end)) as LogLine;
    if (typeof line.time !== 'string' || typeof line.text !== 'string') throw new Error('invalid line');
    start = end;

    if (batch.push(line) < BATCH_LINES) continue;
    yield batch;
    batch = [];
  }
  yield batch;
}

/** The alternatives of a pattern such as `timeout|refused`. None unless all are plain text that JSON does not escape. */
function plainWords(grep: RegExp | null): string[] {
  const words = grep?.source.replaceAll('\\/', '/').split('|') ?? [];
  return words.every((word) => /^[\w ,:;=@#%&<>'/-]+$/.test(word)) ? words : [];
}

export interface LogReader {
  readonly store: FileStore;
  readonly identities: Identities;
}

/** May leave out lines that do not match `grep`. Throws `state_damaged`, or as the store does. */
export async function* readObject(
  { store, identities }: LogReader,
  object: LogObject,
  grep: RegExp | null,
): LineBatches {
  const encrypted = await readWhole(store, object.name, OBJECT_BYTES_MAX);
  try {
    const packed = Buffer.from((await decrypt(encrypted, identities, object.name)).buffer);
    // A gzip file ends with its unpacked size. One chunk of that size saves a copy.
    const chunkSize = Math.min(packed.readUInt32LE(packed.length - 4), OBJECT_BYTES_MAX) + 64;
    const json = await promisify(gunzip)(packed, { maxOutputLength: OBJECT_BYTES_MAX, chunkSize });
    noteSpent(json.length);
    yield* parseLines(json, object.isGap ? [] : plainWords(grep));
  } catch (cause) {
    if (isBeltError(cause, 'config'))
      throw new BeltError(
        'state_damaged',
        `Some logs in ${store.location} are damaged, or require a key that ${identities.file} lacks`,
        {
          cause,
          hint: 'Pass the latest output of belt log-store key with --from and --identity.',
        },
      );
    throw new BeltError('state_damaged', `${store.location}/${object.name} is damaged`, { cause });
  }
}
