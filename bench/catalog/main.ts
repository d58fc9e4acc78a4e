/**
 * `belt backup ls` of a directory with 100 and 1,000 backups, each of 500 image layers and five volumes. Prints the time
 * and the peak memory, beside a Node.js process that only reads and parses the manifests.
 *
 *   npm run bench -- catalog [COUNT...]
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { hash } from 'node:crypto';

import { nextBackupId } from '../../src/planning/backups/manifest.ts';
import { keyIdOf, signDocument, writerKeysOf } from '../../src/swarm/backups/keys.ts';
import { ownIdentities } from '../../src/swarm/recovery/backup-keys.ts';
import { median } from '../ratios.ts';

const BELT = path.resolve(import.meta.dirname, '../../dist/belt.cjs');
const PEAK = "data:text/javascript,process.on('exit', () => console.error('peak', process.resourceUsage().maxRSS))";
const FLOOR = "for (const file of fs.globSync('safe/*/catalog/*')) JSON.parse(fs.readFileSync(file, 'utf8'))";

const folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-catalog-'));
const clusterId = '0'.repeat(32);
const keys = await writerKeysOf((await ownIdentities(path.join(folder, 'backup.key'))).keys[0] ?? '');

function store(file: string, content: Buffer = Buffer.from('x')): { file: string; bytes: number; sha256: string } {
  const target = path.join(folder, 'safe', `cluster-${clusterId}`, file);
  mkdirSync(path.dirname(target), { recursive: true });
  writeFileSync(target, content);
  return { file, bytes: content.length, sha256: hash('sha256', file) };
}

const layers = Array.from({ length: 500 }, (_, at) => hash('sha256', String(at))).map((hex) => ({
  ...store(`images/${hex}.age`),
  digest: `sha256:${hex}`,
  size: 1,
}));

function addBackup(number: number): void {
  const takenAt = Date.UTC(2030, 0, 1, number);
  const id = nextBackupId(undefined, takenAt);
  const data = ['a', 'b', 'c', 'd', 'e'].map((name) => ({
    ...{
      name,
      source: name,
      node: 'node1',
      nodeId: 'n1',
      lineage: name,
      isFile: false,
      kb: 1,
      labels: {},
      mount: null,
      large: [],
    },
    content: { format: 'archive', ...store(`archives/${id}-${name}`) },
  }));
  const counts = { nodes: 1, services: 1, addedBytes: 1, images: [], missing: [], warnings: [] };
  const manifest = {
    id,
    clusterId,
    cluster: 'shop',
    takenAt,
    state: store(`state/${id}.age`),
    layers,
    data,
    ...counts,
  };
  store(`catalog/${id}.json`, signDocument(keys, `catalog/${id}.json`, manifest));
}

function measure(args: readonly string[]): { seconds: number; mb: number; stdout: string } {
  const rounds = [1, 2, 3].map(() => {
    const began = performance.now();
    const options = { cwd: folder, env: { HOME: folder }, encoding: 'utf8' } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, ['--import', PEAK, ...args], options);
    if (status !== 0) throw new Error(stderr);
    return { seconds: (performance.now() - began) / 1000, mb: Number(/peak (\d+)/.exec(stderr)?.[1]) / 1024, stdout };
  });
  return {
    seconds: median(rounds.map((one) => one.seconds)),
    mb: Math.max(...rounds.map((one) => one.mb)),
    stdout: rounds[0]?.stdout ?? '',
  };
}

try {
  store(`owners/1-${keyIdOf(keys)}`);
  let stored = 0;
  for (const count of process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100, 1000]) {
    for (; stored < count; stored += 1) addBackup(stored);
    const { seconds, mb, stdout } = measure([BELT, 'backup', 'ls', '--from', 'safe', '--identity', 'backup.key']);
    if (stdout.match(/complete/g)?.length !== count) throw new Error(`Unexpected listing:\n${stdout}`);
    const ratio = seconds / measure(['-e', FLOOR]).seconds;
    console.log(
      `${count} backups: ${seconds.toFixed(2)} s, ${mb.toFixed(0)} MB, ${ratio.toFixed(1)} times parsing the manifests`,
    );
  }
} finally {
  rmSync(folder, { recursive: true });
}
