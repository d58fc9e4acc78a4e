/** Builds a prepared image. The lease is only held to create and remove the builder, so healing continues meanwhile. */
import { randomBytes } from 'node:crypto';

import { within } from '../../concurrency/clock.ts';
import { executeBootstrap } from '../../bootstrap/bootstrap-machines.ts';
import type { Snapshot } from '../../provision/snapshots.ts';
import { runScript } from '../../swarm/client/machine-script.ts';
import { BUILD_MS, BUILDER_TAG, BUILDER_PREFIX } from './builders.ts';
import { removeBuilders, findBuilders, BUILD_LEASE } from './cleanup.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import {
  planPreparedImages,
  imageLabel,
  type PreparedImage,
  type ImagePlan,
  type ImageNeed,
  IMAGE_OWNERS,
} from '../../provision/prepared-images.ts';
import type { ImageSource } from '../orders/prepared-source.ts';
import type { Machine } from '../../machines/machine.ts';
import type { MachineRecord } from '../../state/state.ts';
import { NO_RECORDED_IDENTITY } from '../../bootstrap/recorded-identity.ts';
import { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Report } from '../../machines/progress.ts';
import { SNAPSHOT_TERMS } from '../../../drivers/registry.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { awaitMachinesUp } from '../../workspace/booting-machines.ts';
import { throwBootstrapFailures, bootstrapOrder } from '../../swarm/client/operations.ts';
import { buildVersion } from '../../swarm-agent/bundle.ts';
import { orderFor, orderWithoutHooks } from '../lifecycle/order.ts';
import { imageKeyOf, defersEngine } from '../orders/prepared-source.ts';
import { withLease, folderId } from '../../workspace/with-lease.ts';
import { noSnapshots } from '../orders/snapshots.ts';
import { renderShell } from '../../files/template.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { resticSourceOf } from '../../workspace/restic-source.ts';
import { takeLock } from '../../state/lock.ts';
import { withSwarmAccess } from '../../workspace/swarm-session.ts';

/** The bootstrap steps whose result is the same on every machine. */
const SHARED_STEPS = ['runtime', 'kernel', 'proxy', 'engine-config', 'engine', 'mesh', 'nfs', 'agent'];
const GENERALIZE_MS = 900_000;
/** How long the builder's removal may take after Ctrl-C, ms. */
const CLEANUP_MS = 30_000;

export interface ImageBuild extends ImageNeed {
  readonly source: ImageSource;
}

/** One need for each region of the request. Empty if the driver cannot create such machines from a snapshot. */
export async function imageNeeds(ws: WorkspaceView, source: ImageSource): Promise<ImageBuild[]> {
  const { driver, machines, memoryMb } = source.ask;
  const cannotBoot = source.rejectsSnapshots || (source.isArm && SNAPSHOT_TERMS[driver]?.lacksArm);
  if (cannotBoot || (await ws.beside(driver, 'snapshots')) === null) return [];

  const key = await imageKeyOf(ws, source);
  return machines.map(({ region }) => ({ key, region, memoryMb: memoryMb ?? Number.MAX_SAFE_INTEGER, source }));
}

export function planBuilds(
  ws: WorkspaceView,
  driver: string,
  needs: readonly ImageBuild[],
  images: readonly PreparedImage[],
): ImagePlan<ImageBuild> {
  const isGlobal = SNAPSHOT_TERMS[driver]?.isGlobal === true;
  return planPreparedImages(needs, images, { version: buildVersion(), nowMs: ws.ports.now(), isGlobal });
}

/** Excludes other builds in this folder, so that its builders are known to be left over. Throws `locked`. */
export function lockBuilds(ws: WorkspaceView): Disposable {
  const { release } = takeLock(`${ws.cluster().files.lock}.prepare`, ws.command, ws.ports.now());
  return { [Symbol.dispose]: release };
}

async function createBuilder(ws: Workspace, { source: { ask }, region }: ImageBuild): Promise<MachineRecord> {
  const name = `${BUILDER_PREFIX}${randomBytes(4).toString('hex')}`;
  const zone = ask.machines.find((machine) => machine.region === region)?.zone ?? null;
  const batch = {
    driver: ask.driver,
    size: ask.type,
    image: ask.image,
    spot: false,
    machines: [{ name, region, zone }],
  };
  const [base] = await orderFor(ws, batch);

  // The user's cloud-init runs on each new machine. On the builder it could leave secrets and identities in the image.
  const { cloud_init: _, ...top } = base.settings.top;
  const request = {
    ...base,
    usesPrepared: false,
    settings: { ...base.settings, top },
    ask: { ...base.ask, tags: { [BUILDER_TAG]: folderId(ws) } },
  };
  const { failure } = await withLease(
    ws,
    (leased) => leased.change((open) => orderWithoutHooks(leased, open, [request], { wait: false })),
    BUILD_LEASE,
  );
  if (failure !== null) throw failure;

  await awaitMachinesUp(ws, [name]);
  const [machine] = await requireMachines(ws, ws.cluster(), [name]);
  return machine as MachineRecord;
}

async function installSoftware(ws: Workspace, machine: MachineRecord, report: Report): Promise<void> {
  // Only the first login locks the folder, to pin the host key.
  const order = await withSwarmAccess(ws, async (access) => {
    await (await access.connections.connect(machine, ws.signal)).close();
    return bootstrapOrder(
      access,
      () => NO_RECORDED_IDENTITY,
      ({ note }) => note && report({ note }),
    );
  });
  const remote = new RemoteAccess(ws, ws.cluster());
  const connect = (): Promise<SshConnection> => remote.connect(machine, ws.signal);

  // A base image may already run Docker, which accepts most keys of `engine_config` only with a restart.
  const install = ws.ports.agents?.install ?? executeBootstrap;
  throwBootstrapFailures(
    await install({
      ...order,
      connect,
      hostOf: undefined,
      machines: [machine],
      only: SHARED_STEPS,
      restartEngine: true,
    }),
  );

  if (order.engineOf(machine).kind !== 'none') {
    await using node = await NodeVolumes.open(machine, await connect(), {
      signal: ws.signal,
      grants: ws.grants,
      resticSource: () => resticSourceOf(ws),
    });
    const problem = await node.ensureRestic((note) => report({ note }));
    if (problem !== null) ws.tell('prepared_image_problem', `The image will lack restic: ${problem}`);
  }

  report({ note: 'removing keys and IDs' });
  const script = renderShell('bootstrap/generalize.sh', {
    login: machine.sshUser,
    defers_engine: (await defersEngine(ws)) ? 'yes' : '',
  });
  await runScript({ connections: { connect }, signal: ws.signal }, machine, {
    script,
    ms: GENERALIZE_MS,
    action: 'remove the keys and IDs',
    hint: { rerun: true },
  });
}

async function takeImage(ws: Workspace, machine: Machine, { key, source }: ImageBuild): Promise<Snapshot> {
  const snapshots = await ws.beside(machine.driver, 'snapshots');
  const reportedKey = await imageKeyOf(ws, {
    ...source,
    ask: { ...source.ask, image: machine.image ?? source.ask.image },
  });
  const label = imageLabel({ key, reportedKey }, buildVersion(), ws.ports.now());
  for await (const outcome of snapshots?.take(ws.cluster().tag, [machine], label, ws.signal) ?? []) {
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }
  throw noSnapshots(machine.driver);
}

/** Only warns of a failure, which must not hide the build's own result. */
async function removeOwnBuilders(ws: Workspace, driver: string): Promise<void> {
  const late = ws.signal.aborted ? ws.with({}, { signal: AbortSignal.timeout(CLEANUP_MS) }) : ws;
  try {
    await removeBuilders(late, (await findBuilders(late, driver)).leftover);
  } catch (error) {
    ws.tell(
      'left_behind',
      `Failed to remove the image's builder: ${asBeltError(error).message}. Rerun the command to remove it.`,
    );
  }
}

/** The caller must hold {@link lockBuilds}. The builder is also removed after a failure. */
export async function buildPreparedImage(
  ws: Workspace,
  build: ImageBuild,
  owner: keyof typeof IMAGE_OWNERS,
): Promise<Snapshot> {
  const limited = ws.with({}, { signal: within(BUILD_MS, ws.signal) });
  try {
    const machine = await createBuilder(limited, build);
    return await ws.during('snapshot', `building a prepared image in ${build.region}`, null, async (report) => {
      await installSoftware(limited, machine, report);
      report({ note: 'taking the snapshot' });
      return takeImage(limited, { ...machine, name: IMAGE_OWNERS[owner] }, build);
    });
  } catch (cause) {
    if (ws.signal.aborted || !limited.signal.aborted) throw cause;
    throw new BeltError('timeout', `Timed out after ${BUILD_MS / 60_000}m building the image`, {
      cause,
      hint: { rerun: true },
    });
  } finally {
    await removeOwnBuilders(ws, build.source.ask.driver);
  }
}
