/** Selectors, which are accepted wherever a range is: `@role=worker`, `@label:disk=ssd`, `@region=sgp1@driver=ec2`. */
import { BeltError, cmd } from '../../errors.ts';
import type { MachineRecord } from '../../state/state.ts';
import { closest } from '../../input/closest.ts';
import { compressNames } from '../../range/compress.ts';
import { isSelector } from '../../range/selector.ts';
import { listNodes, type NodeRow } from '../../swarm/client/nodes.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { refreshInventory } from '../../workspace/inventory/refresh.ts';

/** Selector keys that are read from belt's machine records. */
const RECORDED = {
  region: ({ region }: MachineRecord) => region,
  datacenter: ({ datacenter }: MachineRecord) => datacenter,
  driver: ({ driver }: MachineRecord) => driver,
  size: ({ size }: MachineRecord) => size,
} as const;
/** Selector keys that are read from the managers. A machine that is not a node has the role `machine`. */
const MANAGER_KEYS = {
  role: (node: NodeRow | undefined) => node?.role ?? 'machine',
  status: (node: NodeRow | undefined) => node?.status ?? '',
  availability: (node: NodeRow | undefined) => node?.availability ?? '',
} as const;
const KEYS = [...Object.keys(RECORDED), ...Object.keys(MANAGER_KEYS), 'label'];

interface Term {
  readonly key: string;
  readonly value: string;
}

/** Parses `@KEY=VALUE…`, or returns null for other text. Throws `range` for an unknown key. */
export function readSelector(text: string): readonly Term[] | null {
  if (!/^(@[a-z]+[=:][^@,]+)+$/.test(text)) return null;
  return [...text.matchAll(/@([a-z]+)[=:]([^@,]+)/g)].map(([, key = '', value = '']) => {
    if (!KEYS.includes(key))
      throw new BeltError('range', `Unknown selector @${key}. Available selectors: @${KEYS.join('=, @')}:KEY=`, {
        slip: { typed: `@${key}`, meant: `@${closest(key, KEYS) ?? `label:${key}`}` },
        hint: cmd`belt ls @role=worker`,
      });
    return { key, value };
  });
}

const hasKey = <T extends object>(table: T, key: string): key is Extract<keyof T, string> => Object.hasOwn(table, key);

/** Returns a machine's value for a key. Returns null for labels, which have several values. */
function readValue(key: string, machine: MachineRecord, node: NodeRow | undefined): string | null {
  if (hasKey(RECORDED, key)) return RECORDED[key](machine);
  return hasKey(MANAGER_KEYS, key) ? MANAGER_KEYS[key](node) : null;
}

/** Whether the machine matches all terms. Pure. */
export function isSelected(terms: readonly Term[], machine: MachineRecord, node: NodeRow | undefined): boolean {
  return terms.every(({ key, value }) => {
    if (key !== 'label') return readValue(key, machine, node) === value;
    const [, label = '', expected] = /^([^=]+)(?:=(.*))?$/.exec(value) ?? [];
    const labels = node?.labels ?? {};
    return Object.hasOwn(labels, label) && (expected === undefined || labels[label] === expected);
  });
}

/**
 * Expands the selectors in an argument. `refresh` lists the clouds once per command. Rejects with `unknown_machine` if
 * nothing matches, or with the managers' error if a selector needs them.
 */
async function selectNames(ws: Workspace, word: string, refresh: () => Promise<unknown>): Promise<string> {
  const names: string[] = [];
  for (const part of word.split(/,(?=@)|(?<=@[^,]*),/)) {
    const terms = readSelector(part);
    if (terms !== null) await refresh();
    names.push(terms === null ? part : compressNames(await namesOf(ws, part, terms)));
  }
  return names.join(',');
}

/** Applies {@link selectNames} to each argument except `rest`, which belongs to another program. */
export async function withSelected<Args extends object>(ws: Workspace, args: Args): Promise<Args> {
  let refreshed: Promise<unknown> | null = null;
  const refresh = (): Promise<unknown> => (refreshed ??= refreshInventory(ws, 'listed'));
  const read = async (value: unknown): Promise<unknown> => {
    if (!Array.isArray(value)) return isSelector(value) ? selectNames(ws, value, refresh) : value;
    const words: unknown[] = [];
    for (const word of value) words.push(await read(word));
    return words;
  };
  const values: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(args)) values[key] = key === 'rest' ? value : await read(value);
  return values as Args;
}

async function namesOf(ws: Workspace, part: string, terms: readonly Term[]): Promise<string[]> {
  const cluster = ws.cluster();
  const needsManagers = terms.some(({ key }) => !hasKey(RECORDED, key));
  const { nodes, stale } = needsManagers ? await withSwarm(ws, cluster, listNodes) : { nodes: [], stale: null };
  if (stale !== null) throw stale.error;
  const byName = new Map(nodes.map((node) => [node.name, node]));
  const machines = Object.values(cluster.state.machines);
  const matching = (subset: readonly Term[]) => machines.filter((one) => isSelected(subset, one, byName.get(one.name)));
  const selected = matching(terms);
  if (selected.length > 0) return selected.map(({ name }) => name);
  const key = terms.find((term) => matching([term]).length === 0)?.key ?? 'label';
  const knownValues = new Set(machines.map((one) => readValue(key, one, byName.get(one.name)) ?? ''));
  const others = [...knownValues].filter((value) => value !== '').map((value) => `@${key}=${value}`);
  const known = others.length === 0 ? '' : `. Existing values: ${others.sort().slice(0, 9).join(', ')}`;
  throw new BeltError('unknown_machine', `No machine matches ${part}${known}`, { hint: cmd`belt ls -o wide` });
}
