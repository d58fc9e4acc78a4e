/** The rule that a new checkout gets the cluster and the keys of the folder whose command has just exited with 0. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { decryptPart, openStore } from '../../src/operations/store/store-client.ts';

const KEYS = ['ca.key', 'ca.crt', 'ssh_key', 'backup.key'];

/** What decides whether a checkout can use the cluster, and rebuild it after a loss of quorum. */
function viewOf(read) {
  const { managers, epoch } = JSON.parse(read('agents.json') ?? '{"managers":[]}');
  const keys = Object.fromEntries(KEYS.map((name) => [name, read(name)]));
  return { managers: managers.map(({ id }) => id).sort(), epoch, restore: read('restore.json'), ...keys };
}

/** Does nothing for a reader's folder, or one without a store. */
export async function assertStored({ keys, workspace }, secret, command) {
  const read = (name) => (existsSync(path.join(keys, name)) ? readFileSync(path.join(keys, name), 'utf8') : undefined);
  if (read('store.json') === undefined || read('store.key') === undefined) return;

  const head = await (await openStore(workspace(), JSON.parse(read('store.json')).to)).newest();
  const parts = await Promise.all([head.keys, head.location].map((part) => decryptPart(part, { secret })));
  const stored = new Map(parts.flatMap((part) => [...part]));

  const own = viewOf(read);
  const fresh = viewOf((name) => stored.get(name));
  const differing = Object.keys(own).filter((part) => JSON.stringify(own[part]) !== JSON.stringify(fresh[part]));
  assert.deepEqual(differing, [], `After belt ${command}, a new checkout gets another ${differing.join(', ')}`);
}
