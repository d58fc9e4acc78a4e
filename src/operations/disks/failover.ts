/** The controller's failover: power off the unreachable machine, wait for the cloud to confirm it, and move the disk. */
import { isBeltError, failureIn, BeltError } from '../../errors.ts';
import type { CloudDisks } from '../volumes/cloud-disks.ts';
import { currentDisks, type DiskEntry } from '../../planning/disks/record.ts';
import { whyNoPowerOff, type Failover, FAILOVER_DEFAULT } from '../../planning/recovery/disk-failover.ts';
import { GroupState } from '../declaration/group-state.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { diskRecord } from '../../swarm/volumes/disk-record.ts';
import { durationMs } from '../../input/duration.ts';
import { guardQuorum } from '../../workspace/quorum-guard.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { runFailover, readFailovers } from '../volumes/attach-disks.ts';
import { spanOf } from '../../range/counted.ts';
import { powerOff } from './power-off.ts';
import { withCount, toGroup } from '../../planning/groups/group.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { destroyMachine } from '../../planning/steps/grants.ts';

const POWER_OFF = { forMs: 180_000, everyMs: 1_000 } as const;
/** Longer than any budget's window, ms. */
const REMEMBERED_MS = 7 * 86_400_000;
/** The longest pause between two runs of a duty, plus the time until a node counts as down, ms. */
const UNNOTICED_MS = 60_000;

/** Returns why a disk is still waiting, or null. */
export async function failOver(
  ws: Workspace,
  disks: readonly DiskEntry[],
  runSoon: () => void,
): Promise<string | null> {
  const setting = String((await ws.settings()).top.disk_failover?.value ?? FAILOVER_DEFAULT);
  if (setting === 'off') return null;

  const delayMs = durationMs(setting);
  const due = await withVolumeAccess(ws, async (access) => {
    const { nodes } = await access.swarm.cluster('cluster.nodes', {});
    const isAlmostDue = ({ name, status, silentMs }: NodeRow): boolean =>
      !isAgentReady({ status }) &&
      Math.abs((silentMs ?? 0) - delayMs) < UNNOTICED_MS &&
      disks.some(({ node }) => node === name);
    if (delayMs < UNNOTICED_MS || nodes.some(isAlmostDue)) runSoon();
    return readFailovers(ws, access, delayMs);
  });
  if (due.every(({ obstacle }) => obstacle !== null))
    return due.map(({ disk, obstacle }) => describeWait(disk, obstacle ?? '')).join(' ') || null;

  return withLease(ws, (leased) => withVolumeAccess(leased, (access) => failOverAll(leased, access, delayMs)));
}

const describeWait = ({ volume }: DiskEntry, why: string): string =>
  `The disk of volume ${volume} is waiting: ${why.replace(/\.$/, '')}.`;

/** Plans again after each failover, because that uses up capacity, and a node may have returned meanwhile. */
async function failOverAll(ws: Workspace, access: VolumeAccess, delayMs: number): Promise<string | null> {
  const tried = new Set<string>();
  const waits: string[] = [];
  for (;;) {
    const next = (await readFailovers(ws, access, delayMs)).find(({ disk }) => !tried.has(disk.key));
    if (next === undefined) return waits.join(' ') || null;

    const { disk } = next;
    tried.add(disk.key);
    const result = await runFailover(ws, access, next, (cloud) => fence(ws, access.swarm, cloud, next, delayMs)).catch(
      failureIn,
    );
    if (isBeltError(result)) waits.push(describeWait(disk, result.message));
  }
}

/** Powers off the machine that has the disk, if it is a node that has failed. Throws `refused` if a limit prevents that. */
async function fence(
  ws: Workspace,
  swarm: Swarm,
  cloud: CloudDisks,
  { disk, failed }: Failover,
  delayMs: number,
): Promise<void> {
  const holder = await cloud.attachment(disk);
  if (holder === null || !(await cloud.isRunning(disk, holder.id))) return;

  const { nodes: rows } = await swarm.cluster('cluster.nodes', {});
  const node = rows.find(({ name }) => name === holder.name);
  const isSilent = node !== undefined && !isAgentReady(node) && (node.silentMs ?? 0) >= delayMs;
  // An interrupted move can leave the disk on a running machine, which then releases it itself.
  if (!isSilent && failed === null) return;
  if (!isSilent) throw new BeltError('refused', `${holder.name ?? holder.id} is running, and has not failed`);

  await chargeBudget(swarm, node, rows);
  await guardQuorum(ws, ws.cluster(), [node.name], 'kill', false);
  const why = `unreachable for ${spanOf(node.silentMs ?? 0)} with the disk of volume ${disk.volume}`;
  await journalDecision(swarm, { action: 'kill', on: [node.name], why });
  ws.tell('work_moves', `Powering off ${node.name}, which was ${why}.`);
  const onDisks = currentDisks(await diskRecord.value(swarm)).map(({ volume }) => volume);
  // `disk_failover` declares that a spot machine may be given up for its disk.
  const machine = { name: node.name, driver: disk.driver, id: holder.id, createdAt: null, tags: {} };
  ws.grants.add([destroyMachine(machine)], 'policy');
  await powerOff(await ws.driver(disk.driver), { ...node, machineId: holder.id, onDisks }, ws.signal);

  const isOff = async (): Promise<true | null> => !(await cloud.isRunning(disk, holder.id)) || null;
  if ((await lookFor(isOff, POWER_OFF, ws.signal)) === null)
    throw new BeltError('timeout', `${disk.driver} has not confirmed that ${node.name} is off`);
}

async function chargeBudget(swarm: Swarm, node: NodeRow, rows: readonly NodeRow[]): Promise<void> {
  const { groups: entries, history } = (await GroupState.read(swarm)).current;
  const groups = Object.entries(entries).map(([name, entry]) => {
    const group = toGroup(name, entry, { regions: [], mark: '', pricePerHour: null, unlabels: [] });
    return withCount(group, entry, rows.filter((row) => group.names.includes(row.name)).length);
  });

  await diskRecord.update(swarm, (record, now) => {
    const why = whyNoPowerOff(node, { rows, groups, history, powerOffs: record.powerOffs, now });
    if (why !== null)
      throw new BeltError('refused', `${node.name} stays on, because ${why}. To fail over, run belt kill ${node.name}`);

    const others = record.powerOffs.filter(({ nodeId, at }) => nodeId !== node.id && now - at < REMEMBERED_MS);
    return { ...record, powerOffs: [...others, { nodeId: node.id, at: now }] };
  });
}
