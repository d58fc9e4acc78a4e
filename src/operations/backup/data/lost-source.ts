/** The data on a lost machine that has returned, as the source of a restore. */
import { BeltError, cmd } from '../../../errors.ts';
import { lostMachines, lostName, lostNaming } from '../../../planning/machines/deferred.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import type { LostMachine } from '../../../state/deferred-entry.ts';
import { prepareData, probeData } from '../../../swarm/backups/node-data.ts';
import { packedCopy, unpackInto } from '../../../swarm/volumes/local-copy.ts';
import { readDeferred } from '../../../workspace/deferred-work.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { LostMachineAccess } from '../../deferred/open-lost.ts';
import type { DataSource } from './restore-copy.ts';
import { formatBytes } from '../../../range/bytes.ts';

export interface LostData {
  readonly entry: LostMachine;
  readonly volume: string;
  /** The name that the copy gets. */
  readonly as?: string | undefined;
  /** Whether no other data has replaced it, so that the copy continues the volume's history as a move does. */
  readonly isCurrent: boolean;
}

export const lostUnreachable = (entry: LostMachine): BeltError =>
  new BeltError('unreachable', `${lostName(entry)} is unreachable`, {
    hint: {
      commands: [cmd`belt swarm status`],
      text: 'Rerun the command when its region is available, from an address that its firewall admits.',
    },
  });

/**
 * Stops the machine's tasks, and describes its data. Returns `unreachable` or `empty` only if that is the case. Any
 * other failure throws, because the caller would fall back on an older backup.
 */
export async function lostSource(
  ws: Workspace,
  machines: LostMachineAccess,
  { entry, volume, as = volume, isCurrent }: LostData,
): Promise<DataSource | 'unreachable' | 'empty'> {
  await using session = await machines.open(entry);
  if (session === null) return 'unreachable';

  const probed = await probeData(session, volume);
  if (probed.kind !== 'data' && probed.kind !== 'file') return 'empty';

  const name = lostNaming(lostMachines(readDeferred(ws)))(entry);
  const isFile = probed.kind === 'file';
  const source = as === volume ? probed.source : as;
  // The labels would assign a copy to the original's stack.
  const own = as === volume ? probed.labels : {};
  const stage: DataSource['stage'] = async (node, report, into = source, labels = own) => {
    await using from = await machines.open(entry);
    if (from === null) throw lostUnreachable(entry);

    await prepareData(node, { source: into, kb: probed.kb, isFile, labels });
    report(`copying ${describeData(volume)} from ${name} to ${node.name} (${formatBytes(probed.kb * 1024)})`);
    await unpackInto(node, into, packedCopy(from, probed.source));
  };

  const command = ['backup', 'restore', '--from-machine', name, '--volume', volume];
  if (as !== volume) command.push('--as', as);
  const now = ws.ports.now();
  return {
    machine: name,
    file: `${name}:${volume}`,
    command,
    node: entry.machine.name,
    to: null,
    takenAt: now,
    savedAt: now,
    isForeign: !isCurrent || as !== volume,
    source,
    isFile,
    labels: own,
    consistency: 'consistent',
    mount: null,
    stage,
  };
}
