/** Reads the facts about the engine that its API does not report: the systemd unit and the `swarm` directory. */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import path from 'node:path';

import { tryProgram } from '../../concurrency/subprocess.ts';
import { errorLine } from '../../planning/engines/engine-info.ts';
import type { StoredFacts, UnitFacts } from '../../schemas/engine-facts.ts';
import { swarmSealed } from './local.ts';

const UNIT = 'docker.service';
const PROGRAM = { timeoutMs: 2_000, env: { PATH: '/usr/sbin:/sbin:/usr/bin:/bin', LC_ALL: 'C' } } as const;
/** Docker's lines below the level of an error, and those of a Go stack trace. */
const NO_CAUSE = / level=(debug|info|warning) |^(\s|$|goroutine |created by |panic: \(|\S+\(.*\)$)/;
/** The exit code of `flock` if another process has the lock. */
const LOCKED = 75;

const readOrEmpty = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');

async function lastError(): Promise<string | null> {
  const { stdout } = await tryProgram('journalctl', ['-q', `_SYSTEMD_UNIT=${UNIT}`, '-n', '200', '-o', 'cat'], PROGRAM);
  return errorLine(stdout.split('\n').findLast((line) => !NO_CAUSE.test(line)) ?? '');
}

/** `copy-swarm.sh` locks the directory while it copies. */
async function isBeingCopied(dataRoot: string): Promise<boolean> {
  const folder = path.join(dataRoot, 'swarm');
  if (!existsSync(folder)) return false;
  return (await tryProgram('flock', ['-n', '-s', '-E', String(LOCKED), folder, 'true'], PROGRAM)).code === LOCKED;
}

function unitState(properties: ReadonlyMap<string, string>): UnitFacts['state'] {
  const active = properties.get('ActiveState');
  if (active === 'failed' || properties.get('SubState') === 'auto-restart') return 'failed';
  return active === 'active' || active === 'inactive' ? active : 'changing';
}

/** Undefined without systemd, or if another unit runs the daemon, as with a snap. */
export async function readUnit(dataRoot: string): Promise<UnitFacts | undefined> {
  const wanted = ['LoadState', 'ActiveState', 'SubState', 'UnitFileState'].flatMap((name) => ['-p', name]);
  const { stdout } = await tryProgram('systemctl', ['show', ...wanted, UNIT], PROGRAM);
  const properties = new Map(stdout.split('\n').map((line) => line.split('=', 2) as [string, string]));
  if ((properties.get('LoadState') ?? 'not-found') === 'not-found') return undefined;

  const state = unitState(properties);
  return {
    state,
    isEnabled: !/^(disabled|masked)/.test(properties.get('UnitFileState') ?? ''),
    isHeld: state !== 'active' && (await isBeingCopied(dataRoot)),
    error: state === 'failed' ? await lastError() : null,
  };
}

/** SwarmKit names the node in `CN`, and the swarm in `O`. */
function idsIn(certificate: string): Pick<StoredFacts, 'nodeId' | 'swarmId'> {
  try {
    const { subject } = new X509Certificate(certificate);
    const field = (name: string): string | null => new RegExp(`^${name}=(\\w{1,64})$`, 'm').exec(subject)?.[1] ?? null;
    return { nodeId: field('CN'), swarmId: field('O') };
  } catch {
    return { nodeId: null, swarmId: null };
  }
}

/** Undefined if a certificate cannot be read. */
function anyExpired(certificates: readonly string[]): boolean | undefined {
  try {
    return certificates.some((pem) => new X509Certificate(pem).validToDate.getTime() < Date.now());
  } catch {
    return undefined;
  }
}

export async function readStored(dataRoot: string): Promise<StoredFacts> {
  // An interrupted `revive-swarm.sh` leaves the directory under this name.
  const late = path.join(dataRoot, 'swarm.late');
  const folder = existsSync(late) ? late : path.join(dataRoot, 'swarm');

  const settings = await readOrEmpty(path.join(folder, 'docker-state.json'));
  const certificate = await readOrEmpty(path.join(folder, 'certificates', 'swarm-node.crt'));
  const root = await readOrEmpty(path.join(folder, 'certificates', 'swarm-root-ca.crt'));
  return {
    ...idsIn(certificate),
    hasExpired: anyExpired([certificate, root]),
    hasLog: existsSync(path.join(folder, 'raft', 'wal-v3-encrypted')),
    isEncrypted: await swarmSealed({ dataRoot }),
    advertise: /"AdvertiseAddr": *"([\d.]{7,15}):\d+"/.exec(settings)?.[1] ?? null,
  };
}
