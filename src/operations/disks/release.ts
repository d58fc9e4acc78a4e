/** The cloud disks of a release. They are in place before any service changes. */
import { randomBytes } from 'node:crypto';
import { isBeltError, failureIn, cmd, BeltError } from '../../errors.ts';
import { type KindRelease, type ReleaseInput, ReleasePause } from '../declaration/release-kind.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { currentDisk, type WantedDisk } from '../../planning/disks/record.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { dataUses } from '../../planning/stacks/pins.ts';
import { describeDenials } from '../../planning/tokens/policy.ts';
import { diskRefusal, describeDiskChange } from '../../planning/disks/messages.ts';
import { diskDenials } from '../../planning/tokens/disks.ts';
import { readDisks, diskRequestRecord } from '../../swarm/volumes/disk-record.ts';
import { isPinned } from '../../planning/volumes/locate.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { requiresPin } from '../../planning/volumes/pin-label.ts';
import { stepOn } from '../../workspace/propose.ts';
import { whyNoDelegate } from '../controller/delegate.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withVolumeAccess } from '../volumes/volume-access.ts';

const provider = () => import('./provide-disks.ts');

/** Null if every disk is in place. Throws `refused` or `forbidden` before anything is created. */
export async function planDiskRelease(input: ReleaseInput): Promise<KindRelease | null> {
  const { ws, swarm, stack, file, pins, disks: sizes, unattached } = input;
  if (sizes.size === 0) return null;

  const [disks, { nodes }] = await Promise.all([readDisks(swarm), swarm.cluster('cluster.nodes', {})]);
  const wanted = [...sizes].flatMap(([volume, sizeGb]): WantedDisk[] => {
    const disk = currentDisk(volume, { disks });
    const pin = pins.find((one) => one.volume === volume);
    const node = pin?.node ?? nodes.find((row) => isPinned(row, volume))?.name;
    if (node === undefined || dataUses(file).some((use) => use.names.includes(volume) && !requiresPin(use, volume)))
      throw diskRefusal([`The services of volume ${volume} cannot share one node, and a disk attaches to only one.`]);

    const isInPlace = pin === undefined && disk?.node === node && disk.sizeGb >= sizeGb && !unattached.includes(volume);
    return isInPlace ? [] : [{ volume, stack, sizeGb, node }];
  });
  if (wanted.length === 0) return null;

  const prepare = (): Promise<'changed'> => provide(input, wanted);
  const { grant } = ws.choice;
  const whyNot = await whyNoDelegate(swarm);
  if (grant === undefined) {
    const { planDisks } = await provider();
    const steps = await withVolumeAccess(ws, (access) => planDisks(ws, access, wanted), swarm);
    if (whyNot !== null)
      ws.tell(
        'stack_warning',
        'Disks fail over only while a controller heals. To install one, run belt controller install.',
      );
    return { prepare, steps };
  }

  const denials = diskDenials(grant, wanted, { disks });
  if (denials.length > 0)
    throw new BeltError('forbidden', `The deploy token does not allow this: ${describeDenials(denials)}`, {
      hint: cmd`belt stack token --help`,
    });
  if (whyNot !== null) throw diskRefusal([`The cloud has to change, and ${whyNot}.`]);
  return { prepare, steps: wanted.flatMap((one) => stepOn('setup', [one.node], describeDiskChange(one, { disks }))) };
}

/** A move onto a disk restarts services. A deploy token gives up the lease, so that the controller can provide the disks. */
async function provide({ ws, swarm, resumed, deadline }: ReleaseInput, wanted: WantedDisk[]): Promise<'changed'> {
  if (ws.choice.grant === undefined) {
    const { provideDisks } = await provider();
    await withVolumeAccess(ws, (access) => provideDisks(ws, access, wanted), swarm);
    return 'changed';
  }

  const id = randomBytes(16).toString('hex');
  await diskRequestRecord.update(swarm, () => ({
    version: 1,
    id,
    stack: wanted[0]?.stack ?? '',
    wanted,
    result: null,
  }));
  throw new ReleasePause('waiting for disks', resumed, (unleased) =>
    deadline.excluding(() => awaitDisks(unleased, id)),
  );
}

/** Moving data onto a disk can take long. */
const REQUEST = { forMs: 3_600_000, everyMs: 1_000 } as const;

/** Waits for the controller. If another token has replaced the request, the next pass repeats it. */
async function awaitDisks(ws: Workspace, id: string): Promise<void> {
  const wait = (swarm: Swarm): Promise<{ readonly failure: string } | null> => {
    const check = async (): Promise<{ readonly failure: string } | null> => {
      const request = await diskRequestRecord.value(swarm).catch(failureIn);
      // The managers may be electing a leader.
      if (isBeltError(request)) return null;
      const failure = request?.id === id ? request.result : '';
      return failure === null ? null : { failure };
    };
    return lookFor(check, REQUEST, ws.signal);
  };

  const title = 'waiting for the controller to provide the disks';
  const { failure = 'Timed out.' } =
    (await ws.during('change', title, null, () => withSwarm(ws, ws.cluster(), wait))) ?? {};
  if (failure !== '') throw new BeltError('failed', `The controller reported: ${failure}`, { hint: { rerun: true } });
}
