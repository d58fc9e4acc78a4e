/** A volume on a node of the swarm, such as the copy that a move has left behind, as the source of a restore. */
import { BeltError, cmd } from '../../../errors.ts';
import { isBindPath } from '../../../planning/volumes/copies.ts';
import { holdsData, prepareData, probeData } from '../../../swarm/backups/node-data.ts';
import { packedCopy, unpackInto, withLocalCopy } from '../../../swarm/volumes/local-copy.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { withVolumeAccess } from '../../volumes/volume-access.ts';
import type { DataSource } from './restore-copy.ts';
import { formatBytes } from '../../../range/bytes.ts';

interface NodeData {
  readonly machine: string;
  readonly volume: string;
  readonly as: string;
}

/** Throws `usage` unless a volume is copied to another name, and `failed` if the node lacks the data. */
export async function nodeSource(ws: Workspace, { machine, volume, as }: NodeData): Promise<DataSource> {
  if (as === volume || isBindPath(volume) || isBindPath(as))
    throw new BeltError('usage', `${machine} is not lost, so --from-machine only copies a volume to another one`, {
      hint: { commands: [cmd`belt volume move --help`], text: 'Specify the other volume with --as, or move the data.' },
    });

  const onMachine = <T>(act: (from: NodeVolumes) => Promise<T>): Promise<T> =>
    withVolumeAccess(ws, async ({ open }) => {
      await using from = await open(machine);
      return await act(from);
    });

  const probed = await onMachine(async (from) => ((await holdsData(from, volume)) ? probeData(from, volume) : null));
  if (probed === null)
    throw new BeltError('failed', `${machine} has no data in volume ${volume}`, { hint: cmd`belt volume ls --all` });

  const snapshot = { node: machine, volumes: [volume], dumps: [], pauses: true };
  const stage: DataSource['stage'] = (node, report, into = as, labels = {}) =>
    onMachine((from) =>
      withLocalCopy(from, snapshot, report, async () => {
        await prepareData(node, { source: into, kb: probed.kb, isFile: false, labels });
        report(`copying volume ${volume} from ${machine} to ${node.name} (${formatBytes(probed.kb * 1024)})`);
        await unpackInto(node, into, packedCopy(from, volume));
      }),
    );

  const now = ws.ports.now();
  return {
    machine,
    file: `${machine}:${volume}`,
    command: ['backup', 'restore', '--from-machine', machine, '--volume', volume, '--as', as],
    node: machine,
    to: null,
    takenAt: now,
    savedAt: now,
    isForeign: true,
    source: as,
    isFile: false,
    labels: {},
    consistency: 'consistent',
    mount: null,
    stage,
  };
}
