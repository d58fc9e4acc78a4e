/** Names for shell completion, from local state only. Loads no cloud driver or validator, and skips invalid names. */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { driverNames } from '../../../drivers/registry.ts';
import { DEFAULT_CLUSTER, findHome, listClusters } from '../../state/find-home.ts';
import { compressNames } from '../../range/compress.ts';
import type { Ports } from '../../workspace/workspace.ts';

export type CompletionPorts = Pick<Ports, 'cwd' | 'env'>;

const PLAIN = /^[a-z0-9][\w.-]*$/i;

/** Returns empty lists for unreadable state, because completion must not print errors. */
export function knownNames({ cwd, env }: CompletionPorts) {
  const orNone = (read: () => readonly string[]): readonly string[] => {
    try {
      return read().filter((word) => PLAIN.test(word));
    } catch {
      return [];
    }
  };
  const read = (...names: string[]): unknown =>
    JSON.parse(readFileSync(path.join(findHome(cwd).folder, ...names), 'utf8'));
  const [current = DEFAULT_CLUSTER] = orNone(() => [(read('current') as { readonly cluster: string }).cluster]);
  const machinesIn = (cluster: string | null): Readonly<Record<string, { readonly region: string }>> =>
    (read(cluster ?? (env['BELT_CLUSTER'] || current), 'state.json') as { body: { machines: never } }).body.machines;
  const machinesOf = (cluster: string | null) => orNone(() => Object.keys(machinesIn(cluster)));
  return {
    get drivers(): string[] {
      return driverNames(env);
    },
    clusters: orNone(() => listClusters(findHome(cwd))),
    machinesOf,
    rangesOf: (cluster: string | null) =>
      compressNames(machinesOf(cluster))
        .split(/,(?![^[]*\])/)
        .filter((range) => range.includes('[')),
    regionsOf: (cluster: string | null) =>
      orNone(() => [...new Set(Object.values(machinesIn(cluster)).map(({ region }) => region))].toSorted()),
  };
}
