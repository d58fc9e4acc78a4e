/**
 * `npm run bench -- backup COUNT [DOCKERD…]` writes continuously to belt's state and Docker's Swarm state on three
 * managers, and takes COUNT backups like `belt backup create`. Each backup is decrypted and restored. Both states must
 * contain every write acknowledged before the backup started, and no write that was not requested. See README.md.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { packArchive, readArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { ownIdentities, recipientsOf, encrypt } from '../../src/swarm/recovery/backup-keys.ts';
import type { Backup } from '../../src/schemas/backup-state.ts';
import { type FolderCopy, readFolderCopy } from '../../src/swarm/recovery/encrypted-archive.ts';
import { renderShell } from '../../src/files/template.ts';
import { AgentCluster } from './agents.ts';
import { LocalEngine, removeBridge, startContainerd } from './engines.ts';

const [copies = '20', ...dockerdArgs] = process.argv.slice(2);
const COUNT = Number(copies);
const command = dockerdArgs.length === 0 ? ['dockerd'] : dockerdArgs;
/** Megabytes of configs to add to the swarm before the run. */
const FILL = Number(process.env['BELT_FILL'] ?? 0);
const CONFIG_BYTES = 480_000;
/** The delay between writes, in ms. It leaves CPU time for the engines that are starting. */
const WRITE_MS = 20;
const IDLE_MS = 1_500;
/** The number of concurrent restores. Since Docker 26, a restored manager waits 15 s before it elects itself. */
const CONCURRENCY = 6;

const folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-backup-'));
const containerd = path.join(folder, 'containerd.sock');
const containerdProcess = await startContainerd(folder, containerd);
const engineAt = (name: string, address: string, dirName: string, connected: boolean): LocalEngine =>
  new LocalEngine({ name, address, folder: path.join(folder, dirName), command, containerd, connected });
const engines = ['a', 'b', 'c'].map((name, at) => engineAt(name, `10.99.8.${at + 1}`, name, true));
const [first, ...followers] = engines as [LocalEngine, ...LocalEngine[]];

interface Service {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Name: string; readonly Labels: Record<string, string> };
}

const agents = new AgentCluster();
const identities = await ownIdentities(path.join(folder, 'backup.key'));
const recipients = await recipientsOf(identities);
const freezeTimes: number[] = [];
let invalidCount = 0;
const written = { requested: 0, acknowledged: 0 };
let stopped = false;
/** Pauses writes, to check that a backup of an idle swarm includes the last write. */
let isPaused = false;

/** Increments a counter in a service label. */
async function incrementCounter(): Promise<boolean> {
  const { Version, Spec } = await first.request<Service>('GET', '/services/web');
  written.requested += 1;
  const spec = { ...Spec, Labels: { n: String(written.requested) } };
  await first.request('POST', '/services/web/update', spec, { version: String(Version.Index) });
  return true;
}

async function write(): Promise<void> {
  while (!stopped) {
    if (isPaused) {
      await sleep(WRITE_MS);
      continue;
    }
    const isDone = await incrementCounter().catch(() => false);
    if (isDone) written.acknowledged = written.requested;
    await sleep(WRITE_MS);
  }
}

/**
 * Copies the Swarm state, like `copySwarm` over SSH. Returns null if the engine resumed before the copy was complete.
 * The caller then tries the next engine.
 */
async function copy(engine: LocalEngine): Promise<FolderCopy | null> {
  const env = { PATH: `${engine.stubCommandsDir()}:${process.env['PATH']}`, DOCKER_HOST: `unix://${engine.socket}` };
  const child = spawn('sh', ['-c', renderShell('engine/copy-swarm.sh')], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const parts: Buffer[] = [];
  child.stdout.on('data', (part: Buffer) => parts.push(part));
  await once(child, 'close');
  return child.exitCode === 0 ? readFolderCopy(Buffer.concat(parts).toString('latin1')) : null;
}

/** Restores a swarm from the copy, and returns the label's value and the number of secrets. */
async function restoreAndRead(
  packed: Uint8Array,
  address: string,
  at: number,
): Promise<{ n: number; secrets: number }> {
  const dirName = `restored${at}`;
  const engine = engineAt(dirName, address, dirName, false);
  try {
    await engine.start();
    // The same steps as `putSwarm`.
    rmSync(path.join(folder, dirName, 'swarm'), { recursive: true });
    mkdirSync(path.join(folder, dirName, 'swarm'));
    const tar = spawn('tar', ['-xz', '-C', path.join(folder, dirName, 'swarm')], {
      stdio: ['pipe', 'inherit', 'inherit'],
    });
    tar.stdin.end(packed);
    await once(tar, 'close');
    const addresses = { AdvertiseAddr: address, ListenAddr: `${address}:2377` };
    await engine.request('POST', '/swarm/init', { ...addresses, ForceNewCluster: true });
    const { Spec } = await engine.request<Service>('GET', '/services/web');
    return { n: Number(Spec.Labels['n']), secrets: (await engine.request<unknown[]>('GET', '/secrets')).length };
  } finally {
    await engine.close();
  }
}

/** The valid label values, from the last one acknowledged before the copy to the last one requested by its end. */
type Span = readonly [from: number, to: number];

/** Builds an encrypted backup file with belt's state and Docker's Swarm state. */
async function encryptBackup(
  agentBackup: Backup,
  { folder: packed, frozenMs, locked }: FolderCopy,
): Promise<Uint8Array> {
  const facts = { machine: 'mg1', nodeId: 'n', address: '10.99.8.2', locked, frozenMs, holds: null };
  const backup = { agents: agentBackup, docker: { facts, folder: packed }, machines: [] };
  return encrypt(await packArchive(backup, agents.signer), recipients);
}

async function verify(at: number, file: Uint8Array, address: string, docker: Span, agentSpan: Span): Promise<void> {
  const trust = { identities: () => Promise.resolve(identities), roots: [agents.root], revoked: new Set<string>() };
  const backup = await readArchive(file, `backup ${at + 1}`, trust);
  if (backup.docker === null) throw new Error('The backup does not contain Docker’s Swarm state');
  const { n, secrets } = await restoreAndRead(backup.docker.folder, address, at);
  const agentValue = await agents.restoreAndRead(backup.agents, `restored${at}`);
  const isWithin = (value: number, [from, to]: Span): boolean => from <= value && value <= to;
  const isValid = isWithin(n, docker) && isWithin(agentValue, agentSpan) && secrets === 1;
  if (!isValid) invalidCount += 1;
  freezeTimes.push(backup.docker.facts.frozenMs);
  const formatBounds = (value: number, [from, to]: Span): string => `${from} <= ${value} <= ${to}`;
  const summary = `Docker ${formatBounds(n, docker)}, agents ${formatBounds(agentValue, agentSpan)}`;
  const cost = `frozen ${backup.docker.facts.frozenMs} ms, ${file.length >> 10} KB`;
  console.log(`${at + 1}: ${summary}, ${cost}${isValid ? '' : ', WRONG'}`);
}

async function formSwarm(): Promise<string> {
  for (const engine of engines) await engine.start();
  const { address } = first;
  await first.request('POST', '/swarm/init', { AdvertiseAddr: address, ListenAddr: `${address}:2377` });
  // Every engine would join the ingress network, which takes longer than all other steps.
  await first.request('DELETE', '/networks/ingress');
  const { JoinTokens } = await first.request<{ JoinTokens: { Manager: string } }>('GET', '/swarm');
  const join = { JoinToken: JoinTokens.Manager, RemoteAddrs: [`${address}:2377`] };
  for (const one of followers)
    await one.request('POST', '/swarm/join', {
      ...join,
      AdvertiseAddr: one.address,
      ListenAddr: `${one.address}:2377`,
    });
  await first.request('POST', '/secrets/create', { Name: 's', Data: Buffer.from('sesame').toString('base64') });
  for (let at = 0; at * CONFIG_BYTES < FILL * 1_000_000; at += 1) {
    const Data = Buffer.alloc(CONFIG_BYTES, `${at} `).toString('base64');
    await first.request('POST', '/configs/create', { Name: `c${at}`, Data });
  }
  const Mode = { Replicated: { Replicas: 0 } };
  const TaskTemplate = { ContainerSpec: { Image: 'none' } };
  await first.request('POST', '/services/create', { Name: 'web', Labels: { n: '0' }, Mode, TaskTemplate });
  return (await first.request<{ Version: string }>('GET', '/version')).Version;
}

try {
  const version = await formSwarm();
  await agents.start();
  const writing = write();
  const verifications = new Set<Promise<void>>();
  for (let at = 0; at < COUNT; at += 1) {
    const follower = followers[at % followers.length] as LocalEngine;
    isPaused = at % 2 === 1;
    if (isPaused) await sleep(IDLE_MS);
    const [before, agentsBefore] = [written.acknowledged, agents.written.acknowledged];
    const agentBackup = await agents.takeBackup();
    const agentSpan: Span = [agentsBefore, agents.written.requested];
    const copied = await copy(follower);
    const docker: Span = [before, written.requested];
    isPaused = false;
    if (copied === null) continue;
    const file = await encryptBackup(agentBackup, copied);
    const verification = verify(at, file, follower.address, docker, agentSpan).finally(() =>
      verifications.delete(verification),
    );
    verifications.add(verification);
    if (verifications.size >= CONCURRENCY) await Promise.race(verifications);
  }
  await Promise.all(verifications);
  stopped = true;
  await writing;
  const sorted = freezeTimes.toSorted((a, b) => a - b);
  const percentile = (fraction: number): number => sorted[Math.ceil(fraction * sorted.length) - 1] ?? 0;
  console.log(
    `Docker ${version}: ${freezeTimes.length} of ${COUNT} backups in time, ${invalidCount} wrong; ` +
      `${written.acknowledged} writes to Docker, ${agents.written.acknowledged} to the agents`,
  );
  console.log(`frozen for ${percentile(0.5)} ms (median), ${percentile(0.99)} (p99), ${percentile(1)} (max)`);
} finally {
  stopped = true;
  await agents.close();
  for (const engine of engines) await engine.close();
  removeBridge();
  containerdProcess.kill();
  rmSync(folder, { recursive: true, force: true });
}
process.exitCode = invalidCount === 0 ? 0 : 1;
