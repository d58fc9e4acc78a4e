/** Volumes and bind mounts on a node, as backups see them (templates/volumes/paths.sh). */
import * as v from 'valibot';

import { cmd, BeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { SavedData } from '../../planning/backups/manifest.ts';
import { isBindPath } from '../../planning/volumes/copies.ts';
import { requireVolumeName } from '../../planning/volumes/locate.ts';
import type { CallOptions, NodeVolumes } from '../volumes/node-volumes.ts';
import { replacedName } from '../../planning/volumes/restore.ts';
import { stampOf } from '../../planning/volumes/backups.ts';
import { cleanPath } from '../../planning/volumes/storage-kinds.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { omissionWarnings } from '../../planning/volumes/omissions.ts';
import { keyIn } from '../../planning/disks/keys.ts';
import { overwriteVolume } from '../../planning/steps/grants.ts';

const Strings = v.nullish(v.record(v.string(), v.string()));
const Count = v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(1e15)), 0);
const Probe = v.object({
  kind: v.picklist(['file', 'data', 'empty', 'absent']),
  kb: v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(1e15)),
  holesKb: v.optional(v.pipe(v.number(), v.minValue(0), v.toMaxValue(1e15), v.safeInteger()), 0),
  /** A running container that sees other files than the host does. */
  staleUser: v.optional(v.pipe(v.string(), v.regex(/^[\w.-]{0,255}$/)), ''),
  sockets: Count,
  /** The files and directories that have chattr flags. */
  flagged: Count,
  isTooDeep: v.optional(v.boolean(), false),
  /** Whether the target of a link is not valid UTF-8. */
  hasRawLinks: v.optional(v.boolean(), false),
  definition: v.nullable(v.object({ Driver: v.string(), Labels: Strings, Options: Strings })),
  mounts: v.nullable(
    v.array(v.object({ Name: v.optional(v.string()), Destination: v.pipe(v.string(), v.maxLength(4096)) })),
  ),
});

export interface ProbedData
  extends Pick<SavedData, 'source' | 'labels'>,
    Omit<v.InferOutput<typeof Probe>, 'definition' | 'mounts'> {
  /** Where a container mounts an anonymous volume. */
  readonly target: string | null;
}

/** How long the task of a removed service may take to stop, ms. */
const STOPPING = { forMs: 20_000, everyMs: 2_000 } as const;

const script = (): CallOptions => ({ script: renderShell('volumes/paths.sh') });

/** Throws `refused` for a volume whose files the host cannot read. */
export async function probeData(node: NodeVolumes, name: string): Promise<ProbedData> {
  if (!/^\/[^\n]{1,4000}$/.test(name)) requireVolumeName(name);
  const parsed = v.safeParse(
    v.pipe(v.string(), v.parseJson(), Probe),
    await node.run(`inspect ${name}`, [node.isStopped ? 'probe_stopped' : 'probe', name], script()),
  );
  if (!parsed.success) throw new BeltError('engine', `${node.name} returned an invalid description of ${name}`);
  const { definition, mounts, ...content } = parsed.output;
  const { Driver = 'local', Labels, Options } = definition ?? {};
  const { device, o = '' } = Options ?? {};
  if (Driver === 'local' && device?.startsWith('/') && /(^|,)r?bind(,|$)/.test(o) && !isBindPath(name))
    return probeData(node, device);
  if (Driver !== 'local' || (device !== undefined && keyIn(Options) === undefined))
    throw new BeltError(
      'refused',
      'it has a driver or device of its own. Back it up with other tools, and label it belt.backup=false.',
    );
  return {
    source: name,
    ...content,
    labels: Labels ?? {},
    target: mounts?.find(({ Name }) => Name === name)?.Destination ?? null,
  };
}

export async function holdsData(node: NodeVolumes, source: string): Promise<boolean> {
  if (!isBindPath(source)) return (await node.describe(source)).hasData;
  return ['file', 'data'].includes((await probeData(node, source)).kind);
}

/** Whether `source` had no data before the node got a restored swarm. The node keeps the answer for a rerun. */
export async function markIfEmpty(
  node: NodeVolumes,
  source: string,
  backupAtMs: number,
  role: 'manager' | 'survivor',
): Promise<boolean> {
  const words = ['mark_empty', source, String(Math.floor(backupAtMs / 1000)), role];
  return (await node.run(`inspect ${source}`, words, script())).trim() === 'empty';
}

/** Makes Docker reject every task that mounts `source` while it is empty. Activating a copy also ends that. */
export async function blockMounts(node: NodeVolumes, source: string): Promise<void> {
  await node.run(`block ${source}`, ['block_mounts', source], { script: renderShell('volumes/block.sh') });
}

export async function unblockMounts(node: NodeVolumes, source: string): Promise<void> {
  await node.run(`unblock ${source}`, ['unblock_mounts', source], { script: renderShell('volumes/block.sh') });
}

/** Returns warnings. Throws `refused` for a volume that a move could not copy, or could not set aside afterwards. */
export async function requireMovable(node: NodeVolumes, volume: string): Promise<string[]> {
  const output = await node.run(`move volume ${volume}`, ['require_movable', volume], script());
  return omissionWarnings('new copy', { name: volume, flagged: Number.parseInt(output, 10) || 0 });
}

/** Throws `refused` if a container would still use the data after `services` have stopped. */
export async function requireNoOtherUser(
  node: NodeVolumes,
  source: string,
  services: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const hint = cmd`belt volume ls --all ${node.name}`;
  const state = isBindPath(source) ? null : await node.describe(source);
  const standalone = state?.containers.find((name) => !state.leftovers.includes(name));
  if (standalone !== undefined)
    throw new BeltError('refused', `Standalone container ${standalone} uses volume ${source}. Remove it first.`, {
      hint,
    });
  if (!isBindPath(source)) return;

  let user = '';
  const isFree = async (): Promise<true | null> => {
    const users = await node.run(`inspect ${source}`, ['list_users', source], script());
    const other = [...users.matchAll(/^([\w.-]+) ([\w.-]*)$/gm)].find(([, , name = '']) => !services.includes(name));
    if (other === undefined) return true;
    user = other[2] ? `Service ${other[2]}` : `Container ${other[1]}`;
    return null;
  };
  if ((await lookFor(isFree, STOPPING, signal)) === null)
    throw new BeltError('refused', `${user} also writes to ${source} on ${node.name}. Stop it first.`, { hint });
}

/** The host path at which a restore replaces the files. Undefined for a plain volume. */
const pathOf = async (node: NodeVolumes, source: string): Promise<string | undefined> =>
  isBindPath(source) ? cleanPath(source) : (await node.describe(source)).externalPath;

/** An unused name for the data that a restore replaces. */
export async function nameForReplaced(node: NodeVolumes, source: string, now: number): Promise<string> {
  const path = await pathOf(node, source);
  if (path === undefined) return node.freeName(replacedName(source));

  // A link may lead to another disk, and a rename only works within that disk.
  const real = await node.run(`inspect ${source}`, ['resolve', path], script());
  return `${replacedName(real.slice(0, -1))}-${stampOf(now)}`;
}

/** Renames an idle copy, so that no service can start on it. Returns its new name. */
export async function setAsideData(node: NodeVolumes, name: string, now: number): Promise<string> {
  if (isBindPath(name)) {
    const kept = await nameForReplaced(node, name, now);
    await node.run(`rename ${name}`, ['retire_path', name, kept], script());
    return kept;
  }

  const kept = await node.freeName(`${name}.superseded`);
  await node.retire(name, kept);
  return kept;
}

/** Throws `disk` if `kb` do not fit, and `refused` if the current data cannot be replaced. */
export async function prepareData(
  node: NodeVolumes,
  { source, kb, labels, isFile }: Pick<SavedData, 'source' | 'kb' | 'labels' | 'isFile'>,
): Promise<void> {
  if ((await pathOf(node, source)) === undefined) return node.prepare(source, kb, labels);
  await node.run(
    `prepare the restore of ${source}`,
    ['prepare_path', source, String(kb), isFile ? 'file' : 'directory'],
    script(),
  );
}

/** Puts the received data in place once no container uses it. Existing data is kept as `keepAs`, or is an error. */
export async function activateData(
  node: NodeVolumes,
  { source, isFile }: Pick<SavedData, 'source' | 'isFile'>,
  keepAs = '',
  timeoutMs = 60_000,
): Promise<void> {
  if ((await pathOf(node, source)) === undefined) {
    await node.awaitIdle(source, timeoutMs);
    return node.activate(source, keepAs);
  }

  if (keepAs !== '') node.grants.require([overwriteVolume(node.machine, source)]);
  const words = ['activate_path', source, isFile ? 'file' : 'directory', keepAs, String(Math.ceil(timeoutMs / 1000))];
  await node.run(`activate the copy of ${source}`, words, script());
}

/** Deletes the received data of a failed {@link activateData}. False if that has already changed the current data. */
export async function cancelActivation(
  node: NodeVolumes,
  source: string,
  { hadData }: { readonly hadData: boolean },
): Promise<boolean> {
  const words = ['cancel_activation', source, hadData ? 'data' : 'empty'];
  return (await node.run(`cancel the restore of ${source}`, words, script())).trim() === 'cancelled';
}
