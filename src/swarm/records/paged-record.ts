/** A list that is too large for one record. The record `NAME` is a small index, and `NAME-0` onward are the pages. */
import * as v from 'valibot';

import { fanOut } from '../../concurrency/fan-out.ts';
import { BeltError } from '../../errors.ts';
import { NOTE_MAX } from '../../swarm-agent/protocol/journal-calls.ts';
import { PLACEHOLDER } from '../../swarm-agent/protocol/relay-calls.ts';
import { readRecordsTogether } from '../client/read-together.ts';
import {
  type NamedRecord,
  ClusterRecord,
  fitsInRecord,
  type RecordClient,
  type RecordVersion,
} from './cluster-record.ts';

const PAGES_MAX = 256;
const CONCURRENCY = 8;

const Index = v.object({
  pages: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(PAGES_MAX)),
  /** Identifies the last writer's input, so that a writer with the same input can skip the pages. */
  digest: v.string(),
});

type Page<T> = RecordVersion & { readonly value: readonly T[] };

/** Each entry changes atomically. A change of several entries can be interrupted between pages. */
export class PagedRecord<T> implements NamedRecord {
  readonly name: string;
  readonly #entry: v.GenericSchema<unknown, T>;
  readonly #keyOf: (entry: T) => string;
  readonly #index: ClusterRecord<v.InferOutput<typeof Index>>;

  constructor(name: string, entry: v.GenericSchema<unknown, T>, keyOf: (entry: T) => string) {
    [this.name, this.#entry, this.#keyOf] = [name, entry, keyOf];
    this.#index = new ClusterRecord(name, Index, { empty: { pages: 0, digest: '' } });
  }

  async storedNames(swarm: RecordClient): Promise<string[]> {
    const length = (await this.#index.value(swarm)).pages;
    return [...Array.from({ length }, (_, at) => this.#page(at).name), this.name];
  }

  /** Returns every entry, or none if the managers have no records. */
  async read(swarm: RecordClient): Promise<T[]> {
    const together = await this.#readTogether(swarm);
    return this.#entriesOf(await this.#readPages(together, 0, (await this.#index.value(together)).pages));
  }

  /** Reads the index and then its pages in one round trip. */
  #readTogether(swarm: RecordClient): Promise<RecordClient> {
    return readRecordsTogether(swarm, [
      { read: { call: 'notes.read', params: { name: this.name } } },
      {
        read: { call: 'notes.read', params: { name: `${this.name}-${PLACEHOLDER}` } },
        each: { step: 0, field: ['text', 'pages'] },
      },
    ]);
  }

  /**
   * Replaces the entries with the result of `change`, and writes only the pages that differ. Does nothing if the last
   * writer passed the same `digest`. Rejects with `refused` if another writer has changed one of those pages.
   */
  async update(
    swarm: RecordClient,
    change: (entries: readonly T[], now: number) => readonly T[],
    digest = '',
  ): Promise<void> {
    // With a digest, the pages are rarely needed.
    const together = digest === '' ? await this.#readTogether(swarm) : swarm;
    const head = await this.#index.read(together);
    if (digest !== '' && head.value.digest === digest) return;
    const stored = await this.#readPages(together, 0, head.value.pages);
    const pages = this.#layOut(stored, change(this.#entriesOf(stored), head.now ?? 0));
    if (pages.length === 0 && digest === '') return;
    if (pages.length > PAGES_MAX) throw new BeltError('failed', `Cluster record '${this.name}' is full`);
    // An interrupted writer may have left a page that the index does not count.
    const bases = [...stored, ...(await this.#readPages(swarm, stored.length, pages.length))];
    const claimed = await this.#index.write(swarm, { ...head.value, pages: pages.length }, head);
    const write = async ([at, base]: [number, Page<T>]): Promise<never[]> => {
      await this.#page(at).write(swarm, pages[at] ?? [], base);
      return [];
    };
    // New pages come first, because they take the entries that have outgrown an old page.
    const numbered = [...bases.entries()];
    for (const part of [numbered.slice(stored.length), numbered.slice(0, stored.length)])
      for await (const _ of fanOut(part, CONCURRENCY, write));
    await this.#index.write(swarm, { pages: pages.length, digest }, claimed);
  }

  /** Entries stay on their page. A page is filled without compression, which leaves space for its entries to grow. */
  #layOut(stored: readonly Page<T>[], entries: readonly T[]): T[][] {
    const unplaced = new Map(entries.map((entry) => [this.#keyOf(entry), entry]));
    const take = (old: T): T[] => {
      const entry = unplaced.get(this.#keyOf(old));
      unplaced.delete(this.#keyOf(old));
      return entry === undefined ? [] : [entry];
    };
    const pages = stored.map(({ value }) => value.flatMap(take));
    const evicted: T[] = [];
    for (const page of pages) while (!fitsInRecord(page)) evicted.push(...page.splice(Math.floor(page.length / 2)));
    fill(pages, evicted, stored.length);
    fill(pages, [...unplaced.values()], 0);
    return pages;
  }

  /** After an interrupted write, an entry can be on two pages. The later page has the newer value. */
  #entriesOf(pages: readonly Page<T>[]): T[] {
    return [...new Map(pages.flatMap(({ value }) => value).map((entry) => [this.#keyOf(entry), entry])).values()];
  }

  #page(at: number): ClusterRecord<T[]> {
    return new ClusterRecord<T[]>(`${this.name}-${at}`, v.array(this.#entry), { empty: [] });
  }

  async #readPages(swarm: RecordClient, from: number, to: number): Promise<Page<T>[]> {
    const pages: Page<T>[] = [];
    const read = async (at: number): Promise<never[]> => {
      pages[at - from] = await this.#page(at).read(swarm);
      return [];
    };
    const numbers = Array.from({ length: to - from }, (_, at) => from + at);
    for await (const _ of fanOut(numbers, CONCURRENCY, read));
    return pages;
  }
}

/** Appends `entries` to the pages that have space, from page `first` onward. */
function fill<T>(pages: T[][], entries: readonly T[], first: number): void {
  let next = 0;
  for (let at = first; next < entries.length; at += 1) {
    const page = pages[at] ?? [];
    pages[at] = page;
    for (let size = JSON.stringify(page).length; next < entries.length; next += 1) {
      size += JSON.stringify(entries[next]).length + 1;
      if (size > NOTE_MAX && page.length > 0) break;
      page.push(entries[next] as T);
    }
  }
}
