/** Takes a scheduled backup on a manager: copies, encrypts, stores and reads it back. The manager cannot decrypt it. */
import { createHash } from 'node:crypto';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
} from 'node:fs';
import path from 'node:path';

import { asBeltError, BeltError } from '../../errors.ts';
import { pause, type Clock } from '../../concurrency/clock.ts';
import { clearTemporaries, replaceFile } from '../../files/atomic-file.ts';
import { ObjectStore, parseStoreUrl, type StoreKey } from '../../files/object-store.ts';
import { instanceKey } from '../../files/instance-key.ts';
import { type Excluded, excludedFrom } from '../../planning/volumes/excluded.ts';
import type { EngineAttachment } from '../engine/attachment.ts';
import { askEngine } from '../engine/call.ts';
import type { Engine } from '../engine/engine.ts';
import { copyFrozen } from '../engine/frozen-copy.ts';
import type { AgentIdentity } from '../identity/identity.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Log } from '../ports.ts';
import { packBackup } from '../protocol/backup.ts';
import type { Backup } from '../../schemas/backup-state.ts';
import { type BackupPlace, PART_BYTES } from '../protocol/backup-calls.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';
import { checkFolder, MEMBER, packMembers, encrypt } from '../protocol/encrypted-archive.ts';
import type { DockerFacts } from '../../schemas/backup-state.ts';
import { takeBackup } from '../store/backup.ts';
import { storedSchedule, type StoredSchedule, STORE_KEY } from '../store/backup-schedule.ts';
import type { Sealer } from '../store/sealer.ts';
import { ReportStore } from '../volumes/report-store.ts';
import { withJournal } from './journal.ts';

export interface BackupRunnerOptions {
  readonly group: RaftGroup;
  readonly clock: Clock;
  readonly log: Log;
  readonly identity: AgentIdentity;
  readonly engine: Engine;
  readonly attachment: Pick<EngineAttachment, 'advertise'>;
  readonly sealer: Sealer;
  readonly signal: AbortSignal;
}

type JobStatus = CallResult<'member.backup'>;
type BackupRequest = CheckedParams<'member.backup'>;

/** How long this manager may take to catch up with the leader, in ms. */
const CATCH_UP_MS = 20_000;
/** The timeout for Docker Engine queries, in ms. */
const INFO_MS = 10_000;

export class BackupRunner {
  readonly #options: BackupRunnerOptions;
  #last: { readonly name: string; status: JobStatus } | null = null;

  constructor(options: BackupRunnerOptions) {
    this.#options = options;
  }

  /** Starts a backup, or reports the progress of the one with that name. Throws `refused` while another is running. */
  start(request: BackupRequest): JobStatus {
    const last = this.#last;
    if (last?.name === request.name) return last.status;
    if (last?.status.state === 'working')
      throw new BeltError('refused', `Backup ${last.name} is in progress on this manager`, { retryable: true });
    const job = { name: request.name, status: { state: 'working', bytes: 0, says: '' } as JobStatus };
    this.#last = job;
    void this.#run(request).then(
      (result) => (job.status = { state: 'done', ...result }),
      (error: unknown) => {
        job.status = { state: 'failed', bytes: 0, says: asBeltError(error).message.slice(0, 4096) };
        this.#options.log(`backup: ${job.status.says}`);
      },
    );
    return job.status;
  }

  async #run({ name, index, drop, stray }: BackupRequest): Promise<Pick<JobStatus, 'bytes' | 'says'>> {
    const { group, clock, signal, identity } = this.#options;
    const deadline = clock.monotonic() + CATCH_UP_MS;
    while (group.state.index < index && clock.monotonic() < deadline) await pause(clock, 50, signal);
    const schedule = storedSchedule(group.state.tables);
    if (schedule === null || group.state.index < index)
      throw new BeltError('failed', 'This manager has not caught up', { retryable: true });
    const encrypted = await this.#encrypt(schedule);
    const { clusterId, machine } = identity.config;
    const places = schedule.places.filter(({ nodes }) => nodes.length === 0 || nodes.includes(machine));
    if (places.length === 0) throw new BeltError('failed', `The backup schedule has no destination for ${machine}`);
    let warning = '';
    for (const place of places) {
      const isStore = place.to.startsWith('s3://');
      const folder = isStore
        ? await this.#storeOf(place, schedule, clusterId)
        : localDestination(identity, schedule.keep);
      await putAndVerify(folder, name, encrypted, place.to);
      warning = (await prune(folder, drop, stray)) ?? warning;
    }
    return { bytes: encrypted.length, says: warning };
  }

  async #encrypt({ recipients, left }: StoredSchedule): Promise<Uint8Array> {
    const { group, clock, identity } = this.#options;
    const now = clock.now();
    const agents = takeBackup(group.state, group.epoch, now);
    if (agents === null) throw new BeltError('failed', 'This manager has no cluster state yet');
    const members = new Map<string, Uint8Array>([
      [MEMBER.packed, Buffer.from(await packBackup(withJournal(agents, group.state)))],
      [MEMBER.operator, Buffer.from(left, 'base64')],
    ]);
    const docker = await this.#docker();
    if (docker !== null) {
      members.set(MEMBER.docker, Buffer.from(JSON.stringify(docker.facts)));
      members.set(MEMBER.folder, docker.folder);
      members.set(MEMBER.excluded, Buffer.from(JSON.stringify(await this.#excluded(agents))));
    }
    const signer = { key: identity.key, cert: identity.certificate.pem };
    return encrypt(await packMembers(members, signer, new Date(now)), recipients);
  }

  /** The volumes of the nodes' last reports, and the services' local images. */
  async #excluded({ nodes }: Backup): Promise<Excluded> {
    const { engine, identity } = this.#options;
    const { reports } = new ReportStore(identity.files.paths.dataReports).page(
      null,
      nodes.map(({ name }) => name),
    );
    const request = { method: 'GET', path: '/services' };
    const services = await askEngine(engine.socketPath ?? '', request, AbortSignal.timeout(INFO_MS)).catch(() => null);
    return excludedFrom(reports, services);
  }

  /** Copies Docker's Swarm state. Null if this machine has no Docker Engine. */
  async #docker(): Promise<{ readonly facts: DockerFacts; readonly folder: Uint8Array } | null> {
    const { engine, identity, attachment } = this.#options;
    if (engine.kind !== 'docker') return null;
    const info = await engine.info(AbortSignal.timeout(INFO_MS));
    if (info?.isManager !== true || info.nodeId === null)
      throw new BeltError('engine', 'Docker Engine on this manager is not currently a Swarm manager', {
        retryable: true,
      });
    const { machine } = identity.config;
    const { folder, frozenMs, locked } = await copyFrozen(identity.files.paths.state);
    await checkFolder(folder, `The copy from ${machine}`);
    const facts = { machine, nodeId: info.nodeId, address: attachment.advertise, locked, frozenMs, holds: null };
    return { facts, folder };
  }

  async #storeOf(
    { to, endpoint, region }: BackupPlace,
    { key }: StoredSchedule,
    cluster: string,
  ): Promise<Destination> {
    const { sealer, signal } = this.#options;
    const { bucket, prefix } = parseStoreUrl(to);
    const access = key === null ? await instanceKey(signal) : (JSON.parse(sealer.open(STORE_KEY, key)) as StoreKey);
    // The leader repeats a failed backup as a whole, and reports the failure meanwhile.
    const store = new ObjectStore({ bucket, endpoint, region }, access, signal, { retryMs: 0 });
    const file = (name: string): string => [prefix, cluster, `${name}.age`].filter((part) => part !== '').join('/');
    return {
      put: (name, body) => store.put(file(name), body),
      get: (name) => store.get(file(name)),
      remove: (name) => store.remove(file(name)),
      surplus: (names) => names,
    };
  }
}

/** A backup destination. */
interface Destination {
  put(name: string, body: Uint8Array): Promise<void>;
  get(name: string): Promise<Uint8Array>;
  remove(name: string): Promise<void>;
  /** Returns the older backups to delete, given the `names` that the schedule no longer retains. */
  surplus(names: readonly string[]): readonly string[];
}

/** Writes a backup and verifies it by reading it back, which must precede pruning. Deletes the backup on failure. */
async function putAndVerify(folder: Destination, name: string, encrypted: Uint8Array, to: string): Promise<void> {
  try {
    await folder.put(name, encrypted);
    if (!same(await folder.get(name), encrypted))
      throw new BeltError('failed', `Verification failed: the backup read from ${to} differs from what was written`, {
        retryable: true,
      });
  } catch (error) {
    await folder.remove(name).catch(() => undefined);
    throw error;
  }
}

const same = (one: Uint8Array, other: Uint8Array): boolean =>
  createHash('sha256').update(one).digest('hex') === createHash('sha256').update(other).digest('hex');

/**
 * Deletes older backups, and returns an error message or null. A failure does not fail the new backup, because a retry
 * would only leave more files behind.
 */
async function prune(folder: Destination, drop: readonly string[], stray: readonly string[]): Promise<string | null> {
  try {
    for (const one of stray) await folder.remove(one);
    for (const one of folder.surplus(drop)) await folder.remove(one);
    return null;
  } catch (error) {
    return `failed to delete older backups: ${asBeltError(error).message.slice(0, 1000)}`;
  }
}

type Owner = Pick<AgentIdentity, 'config' | 'files'>;
const folderOf = ({ files, config }: Owner): string => path.join(files.paths.state, 'backups', config.clusterId);

/** The destination on this machine's disk. It retains as many backups as an object store does. */
function localDestination(owner: Owner, keep: number): Destination {
  const folder = folderOf(owner);
  const file = (name: string): string => path.join(folder, `${name}.age`);
  return {
    put: async (name, body) => {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      clearTemporaries(folder, Date.now());
      await replaceFile(file(name), body);
    },
    get: async (name) => readFileSync(file(name)),
    remove: async (name) => rmSync(file(name), { force: true }),
    surplus: () =>
      ownBackups(owner)
        .slice(0, -keep)
        .map(({ name }) => name),
  };
}

/** The backups on this machine's disk, the oldest first. */
function ownBackups(owner: Owner): { name: string; bytes: number }[] {
  const folder = folderOf(owner);
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((file) => file.endsWith('Z.age'))
    .toSorted()
    .map((file) => ({ name: file.slice(0, -'.age'.length), bytes: statSync(path.join(folder, file)).size }));
}

/** Handles `node.backups`. Throws `failed` if the backup is not on this machine. */
export function readOwnBackup(
  owner: Owner,
  { name, offset }: CheckedParams<'node.backups'>,
): CallResult<'node.backups'> {
  const backups = ownBackups(owner).slice(-1000);
  if (name === undefined) return { backups, part: '' };
  const known = backups.find((one) => one.name === name);
  if (known === undefined) throw new BeltError('failed', `Backup ${name} not found on this machine`);
  const buffer = Buffer.alloc(Math.max(0, Math.min(PART_BYTES, known.bytes - offset)));
  const file = openSync(path.join(folderOf(owner), `${name}.age`), 'r');
  try {
    const read = readSync(file, buffer, 0, buffer.length, offset);
    return { backups: [known], part: buffer.subarray(0, read).toString('base64') };
  } finally {
    closeSync(file);
  }
}
