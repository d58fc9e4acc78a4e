/** What a rolling change must know about the nodes' health before it starts, and after an earlier attempt. Pure. */
import * as v from 'valibot';

import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { JournalEntry } from '../../schemas/journal-entry.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import { lacksTask } from './health.ts';
import { namesOfEntry, RESUME_MS } from '../records/journal.ts';
import type { NodeRow } from '../client/nodes.ts';

/** The steps that end with a health check. */
const CHECKED = ['upgrade', 'reboot', 'resize', 'move', 'activate'];

/** For each global service that was failing before the change, the nodes on which it was. */
export type FailingBefore = ReadonlyMap<string, ReadonlySet<string>>;

const Kept = v.pipe(v.string(), v.parseJson(), v.object({ failing: v.record(v.string(), v.string()) }));
/** Characters of a journal entry that the baseline may take. */
const KEPT_MAX = 3_500;

const recent = (journal: readonly JournalEntry[], now: number): JournalEntry[] =>
  journal.filter(({ intendedAt }) => now - Date.parse(intendedAt) <= RESUME_MS);

/** The nodes among `rows` whose last health check failed or was interrupted. `journal`: newest first. */
export function unverifiedNodes(journal: readonly JournalEntry[], rows: readonly NodeRow[], now: number): string[] {
  const last = new Map<string, JournalEntry>();
  for (const entry of recent(journal, now).filter(({ action }) => CHECKED.includes(action)))
    for (const name of namesOfEntry(entry)) if (!last.has(name)) last.set(name, entry);
  return rows
    .filter(({ name, joinedAt }) => {
      const entry = last.get(name);
      return entry !== undefined && entry.state !== 'done' && (entry.action === 'move' || entry.intendedAt >= joinedAt);
    })
    .map(({ name }) => name);
}

/**
 * The global services that do not run on some of `rows`, and so are not waited for. For a node that an earlier attempt
 * left `unfinished`, that attempt's baseline counts: the attempt itself may have broken the service.
 */
export function failingBefore(
  rows: readonly NodeRow[],
  workload: Workload | null,
  unfinished: readonly string[],
  journal: readonly JournalEntry[],
): FailingBefore {
  const failing = new Map<string, Set<string>>();
  const add = (service: string, name: string): void =>
    void failing.set(service, (failing.get(service) ?? new Set()).add(name));
  const globals = workload?.services.filter(({ mode }) => mode === 'global') ?? [];
  for (const { name, dockerId } of rows)
    if (workload !== null && !unfinished.includes(name))
      for (const service of globals) if (lacksTask(service, dockerId ?? '', workload)) add(service.name, name);
  const open = new Set(unfinished);
  for (const entry of journal) {
    const kept = v.safeParse(Kept, entry.keeps);
    if (!kept.success) continue;
    const names = namesOfEntry(entry).filter((name) => open.delete(name));
    for (const [service, range] of Object.entries(kept.output.failing))
      for (const name of expandRanges([range])) if (names.includes(name)) add(service, name);
  }
  return failing;
}

/** The baseline as the operation's journal entry keeps it. Services that do not fit are waited for by a rerun. */
export function keptBaseline(failing: FailingBefore): { readonly failing: Record<string, string> } {
  const ranges = [...failing].map(([service, names]) => [service, compressNames([...names])] as const);
  while (JSON.stringify(ranges).length > KEPT_MAX) ranges.pop();
  return { failing: Object.fromEntries(ranges) };
}

export function baselineWarnings(failing: FailingBefore): string[] {
  return [...failing].map(
    ([service, names]) =>
      `Global service ${service} is already failing on ${compressNames([...names])}; not waiting for it there.`,
  );
}
