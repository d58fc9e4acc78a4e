/** Three operators change one `local` cluster concurrently, each from a copy of the same folder. */
import { cpSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import { run } from '../../src/cli/run.ts';
import { acquireLease } from '../../src/swarm/records/lease.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { withLease } from '../../src/workspace/with-lease.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite, type Ended } from './crash.ts';

const first = new CrashSite();
const all = [first, new CrashSite(first), new CrashSite(first)] as const;
/** A stale copy of the folder, taken before any machine existed. */
const staleSite = new CrashSite(first);
afterAll(async () => {
  await first.belt(['cluster', 'rm', 'shop', '--yes', '--force']);
  for (const site of [...all, staleSite]) site.remove();
});

const FILE = `cluster: shop
groups:
  managers: { role: manager, topology: 1/1, regions: [a], size: 1gb, names: 'mg[0:9]' }
  web: { count: 3, regions: [a, b], size: 512mb, names: 'web[1:9]', update: { healthy_for: 0s } }
`;
const ALL_NODES = ['mg0', 'web1', 'web2', 'web3'];

/** Runs commands concurrently. Each must succeed or report who holds the lock. */
async function runConcurrently(commands: readonly string[]): Promise<void> {
  const results = await Promise.all(commands.map((command, at) => (all[at] ?? first).belt(command.split(' '))));
  const refused = results.filter(({ code }) => code !== 0);
  for (const one of refused)
    expect(one).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(
        /locked by 'belt \w+' \(process|is changing the cluster from \S+ \('belt \w+', started/,
      ) as string,
    });
  expect(refused.length).toBeLessThan(commands.length);
}

/** Omits machines that another folder removed. They stay cached with the status `unknown`. */
const listedNames = ({ stdout }: Ended): string[] =>
  (JSON.parse(stdout) as { readonly name: string; readonly status: string }[])
    .flatMap(({ name, status }) => (status === 'unknown' ? [] : [name]))
    .toSorted();

async function expectAllNodes(): Promise<void> {
  expect(listedNames(await all[1].belt(['ls', '--json']))).toEqual(ALL_NODES);
  expect(listedNames(await all[2].belt(['swarm', 'nodes', '--json']))).toEqual(ALL_NODES);
}

test('concurrent commands neither lose nor duplicate machines', { timeout: 600_000 }, async () => {
  await first.done('cluster new shop');
  writeFileSync(path.join(first.folder, 'belt.cluster.yml'), FILE);
  for (const site of [...all.slice(1), staleSite])
    for (const name of ['.belt', 'belt.cluster.yml'])
      cpSync(path.join(first.folder, name), path.join(site.folder, name), { recursive: true });
  await runConcurrently(['apply --yes', 'apply --yes', 'apply --yes']);
  for (const site of all) expect(await site.done('apply --yes')).toMatch(/Cluster shop matches the cluster file\n$/);
  await expectAllNodes();
  for (const command of ['rm --yes mg0', 'stop mg0'])
    expect(await staleSite.belt(command.split(' '))).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('would lose quorum: 0 of 1 managers') as string,
    });

  // The third folder has cached a machine that was replaced since. `rm` must remove the replacement.
  await all[1].done('rm web2 --yes');
  await runConcurrently(['apply --yes', 'apply --yes', 'keep --once']);
  await expectAllNodes();
  await all[2].done('rm web2 --yes');
  const rest = ALL_NODES.filter((name) => name !== 'web2');
  expect(listedNames(await first.belt(['ls', '--json']))).toEqual(rest);
  // The node is removed too, regardless of which operator joined it.
  expect(listedNames(await first.belt(['swarm', 'nodes', '--json']))).toEqual(rest);
  await first.done('apply --yes');
});

test('every command that changes the cluster reports the lease holder', { timeout: 120_000 }, async () => {
  const { signal } = new AbortController();
  const ports = { cwd: all[1].folder, env: all[1].env, now: Date.now, signal };
  const runCommand = async (commandText: string): Promise<[string, number, string]> => {
    let text = '';
    const to = { write: (part: string | Uint8Array) => void (text += String(part)) };
    const exit = await run(
      [...commandText.split(' '), '--cluster', 'shop'],
      { stdout: to, stderr: to, stdin: null },
      ports,
      '0',
    );
    return [
      commandText,
      exit,
      /ann is changing the cluster from \S+ \('belt apply', started \d{4}-/.test(text) ? 'reported' : text,
    ];
  };
  const commands = [
    'apply --yes',
    'keep --once --every 10s',
    'group pause web',
    'create 512mb web9',
    'bootstrap web1',
    'swarm form 1/1 mg0',
    'swarm init mg0',
    'swarm join mg0 web1',
    'swarm leave --yes web1',
    'swarm remove web1',
    'swarm replace web1',
    'swarm upgrade --agent web1',
    'swarm promote web1',
    'swarm demote mg0 --force',
    'swarm lead mg0',
    'swarm drain web1',
    'swarm activate web1',
    'swarm availability pause web1',
    'swarm rebuild --yes --force',
    'rm --yes web1',
    'stop web1',
    'restart web1',
    'resize web1 1gb',
    'cluster rm shop --yes',
  ];
  const ws = new Workspace(ports, SILENT, { cluster: 'shop' }, 'apply');
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const withNewClient = <T>(call: (client: typeof swarm) => Promise<T>): Promise<T> => call(swarm);
    const leaseOptions = {
      who: 'ann',
      folder: 'hers',
      command: 'apply',
      timeoutMs: 60_000,
      signal,
      now: Date.now,
      reconnect: withNewClient,
    };
    const lease = await acquireLease(swarm, leaseOptions);
    expect(await Promise.all(commands.map(runCommand))).toEqual(
      commands.map((commandText) => [commandText, 5, 'reported']),
    );
    await lease?.release();
  });
  await expectAllNodes();
});

test('an interrupted command releases the lease, so that others need not wait', async () => {
  const openWorkspace = (signal: AbortSignal): Workspace =>
    new Workspace({ cwd: first.folder, env: first.env, now: Date.now, signal }, SILENT, { cluster: 'shop' }, 'apply');
  const stop = new AbortController();
  const action = ({ signal }: Workspace): Promise<void> => {
    stop.abort();
    return Promise.reject(signal.reason as Error);
  };
  await expect(withLease(openWorkspace(stop.signal), action)).rejects.toThrow('aborted');
  const ws = openWorkspace(new AbortController().signal);
  const { text } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('notes.read', { name: 'lease' }));
  expect(JSON.parse(text ?? '')).toMatchObject({ command: 'apply', free: true });
});
