/** Tracks node keys. A removed node's key cannot rejoin until an operator records a new certificate for it. */
import type { Change } from './commands.ts';
import type { Tables } from './tables.ts';

/** Setting prefixes: join credentials by node ID, and the node's removal time by key digest (SHA-256, hex). */
const JOINED = 'machine.joined.';
const REMOVED = 'machine.removed.';
/** How long a removed key is remembered, in ms. Its machine certificate has expired by then. */
const REMEMBERED_MS = 60 * 86_400_000;

interface JoinedWith {
  readonly key: string;
  /** The serial of the machine certificate. */
  readonly serial: string;
}

/** Returns the changes that record the key and machine certificate with which a node joined. */
export function joinedWith(node: string, { key, serial }: JoinedWith): Change[] {
  return [
    { type: 'setting.set', key: JOINED + node, value: JSON.stringify({ key, serial }) },
    { type: 'setting.remove', key: REMOVED + key },
  ];
}

/** Returns the node's join credentials, if recorded. */
export function machineOf({ settings }: Pick<Tables, 'settings'>, node: string): JoinedWith | undefined {
  const joined = settings.get(JOINED + node);
  return joined === undefined ? undefined : (JSON.parse(joined.value) as JoinedWith);
}

/** Returns the change that lets a key join again, once an operator has recorded a certificate for its machine. */
export function admitKey(key: string): Change {
  return { type: 'setting.remove', key: REMOVED + key };
}

/** Whether the node with that key was removed, and no operator has readmitted the machine. */
export function wasRemoved({ settings }: Pick<Tables, 'settings'>, key: string): boolean {
  return settings.has(REMOVED + key);
}

/** Marks a departing node's key as removed. Returns the serial of the machine certificate to revoke, or null. */
export function forgetMachine(
  tables: Tables,
  { index, at }: { index: number; at: number },
  node: string,
): string | null {
  const joined = machineOf(tables, node);
  for (const { key, value } of tables.settings.values())
    if (key.startsWith(REMOVED) && Number(value) < at - REMEMBERED_MS) tables.drop(tables.settings, key);
  if (joined === undefined) return null;
  const { key, serial } = joined;
  tables.drop(tables.settings, JOINED + node);
  tables.put(tables.settings, REMOVED + key, { key: REMOVED + key, value: String(at), revision: index });
  return serial;
}
