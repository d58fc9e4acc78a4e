/** A project with a real cluster folder, in the subdirectory `ops` of a repository. */
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { onTestFinished } from 'vitest';

import { ownIdentities } from '../../../src/swarm/recovery/backup-keys.ts';
import { newCluster } from '../../../src/workspace/new-cluster.ts';

export async function project() {
  const root = realpathSync(mkdtempSync(path.join(tmpdir(), 'belt-keys-')));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const at = (file) => path.join(root, file);
  const read = (file) => readFileSync(at(file), 'utf8');
  const write = (file, text) => {
    mkdirSync(path.dirname(at(file)), { recursive: true });
    writeFileSync(at(file), text);
  };

  const home = { folder: at('ops/.belt'), projectFile: null };
  await newCluster(home, 'shop', 'test', { env: {}, now: Date.now });
  await ownIdentities(at('ops/.belt/shop/backup.key'));
  const told = [];
  const ws = { home, signal: new AbortController().signal, tell: (code, text) => told.push(`${code}: ${text}`) };
  return { at, read, write, ws, told, key: (name) => read(`ops/.belt/shop/${name}`) };
}
