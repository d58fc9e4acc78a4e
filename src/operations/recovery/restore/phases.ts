/**
 * The order of a cluster restore. The stages run one after the other. Within a stage, a phase starts when the phases in
 * its `after` have ended, or else after all earlier ones. A dry run prints the phases that have a `step`.
 *
 * All checks run before any machine is created. belt looks for the old managers while it requests the lease and lists
 * the clouds' machines. It looks again if a manager answered, a machine has changed, or the result is over 5 s old. After
 * a prompt it repeats every check.
 *
 * Before Docker's state is restored, belt reads the stamps on the surviving nodes, and renames a replaced copy on which
 * Docker would start a task. The script that restores that state also stops the services of every copy that is in doubt.
 *
 * Docker restarts the first manager's tasks before the drain takes effect, and such a task can initialize an empty
 * volume. belt therefore marks the empty volumes and bind mounts of that machine and of surviving workers first. A
 * marked one is restored, and any files in it are kept as `NAME.replaced`. A mark no longer counts if it is older than
 * the backup, or if the record `restores` no longer awaits that data.
 *
 * A surviving worker still receives requests, so belt also renames its empty directory to `DIRECTORY.belt-blocked`.
 * Docker then rejects every task that mounts it. belt undoes that once the services are stopped. If the restore is
 * interrupted in between, rerun it or restore that volume; `--abandon` does not rename the directory back. A mount
 * point is only marked.
 *
 * Docker's election takes 10 to 20 s. Meanwhile, belt sends the image layers and named volumes to the new machines. A
 * volume is activated only after its services are stopped. belt reads `depends_on` from each stack's last release, and
 * waits as a deployment does.
 */
import type { PlannedCopy } from '../../../planning/recovery/restore-plan.ts';
import { describeData, isBindPath } from '../../../planning/volumes/copies.ts';
import { LACK, OPEN } from '../../../planning/swarm/steps.ts';
import { type Phase, stepOf } from '../../../workspace/run-plan.ts';
import { declareLost, type RegionMove } from '../relocate-machines.ts';
import { declarationPhases, optional, orderedFirst, orderPhases, REGIONS_TITLE } from '../shared-phases.ts';
import type { DataStage, Restore, SwarmStage } from './context.ts';
import { answeringMachines } from './observe.ts';
import * as begin from './phases/begin.ts';
import * as finish from './phases/finish.ts';
import { holdServices, markEmptyCopies } from './phases/hold-services.ts';
import { placeVolume } from './phases/place-data.ts';
import { recordServers, recordServersInFile } from './phases/servers.ts';
import * as start from './phases/start-services.ts';
import * as swarm from './phases/swarm.ts';
import { consultSurvivors } from './phases/witnesses.ts';
import { eraseManagers } from '../../../swarm/recovery/stateless-managers.ts';
import { FENCE_TITLE } from '../../../planning/lifecycle/succession.ts';
import { fenceFormerMachines } from './fence-restore.ts';

type Planned = Pick<Restore, 'plan' | 'request'> & Partial<Pick<Restore, 'observed'>>;

const relocationOf = ({ observed }: Planned): RegionMove | null => observed?.recreation?.relocation ?? null;

/** The stages, in order. restore.ts gives each one the lease and the connections that it requires. */
export function restoreStages(restore: Planned) {
  return {
    servers: serverPhases(restore),
    begin: beginPhases(restore),
    swarm: swarmPhases(restore),
    records: recordPhases(restore),
    finish: finishPhases(restore),
  };
}

/** The step of a phase that changes the cluster as a whole. */
const onCluster = ({ plan }: Planned, act: 'update' | 'setup' | 'start' | 'verify'): Phase<never>['step'] => ({
  do: act,
  on: [plan.backup.agents.clusterName],
});

const serverPhases = ({ plan }: Planned): Phase<Restore>[] => [
  {
    id: 'servers',
    title: "authorize the cluster's SSH key, and record the servers in place of the former machines",
    step: { do: 'setup', on: plan.servers },
    run: recordServers,
  },
];

/** A refusal in this stage leaves a running cluster as it was. */
function beginPhases(restore: Planned): Phase<Restore>[] {
  const { plan, request } = restore;
  const relocation = relocationOf(restore);
  const lostRegions = relocation
    ? [
        ...orderPhases<Restore>(relocation),
        ...declarationPhases<Restore>(relocation, {
          findRunning: ({ ws }, names) => answeringMachines(ws, names),
          declare: ({ ws }) => declareLost(ws, relocation),
        }),
      ]
    : [];

  return [
    {
      id: 'admit',
      title: 'add your address to the firewall, and check that no manager answers then',
      isNeeded: request.allowFrom !== undefined,
      step: { do: 'open', on: [...plan.unanswered, ...(relocation?.lost.map(({ name }) => name) ?? [])] },
      run: begin.admitAndAsk,
    },
    { id: 'begin', title: 'recording that a restore has begun', run: begin.recordStart },
    ...lostRegions,
    { id: 'forget', title: 'forgetting the lost machines', run: begin.forgetLostMachines },
  ];
}

/** A step that a rebuild has too. It waits only for the machines that it cannot do without. */
function machinePhase(phase: Omit<Phase<SwarmStage>, 'run'>): Phase<SwarmStage> {
  return { ...phase, run: (stage) => swarm.runMachineStep(stage, stepOf(phase)) };
}

function swarmPhases(restore: Planned): Phase<SwarmStage>[] {
  const { plan } = restore;
  const first = plan.target.name;
  const others = plan.others.map(({ name }) => name);
  const coming = [first, ...others, ...plan.bare];
  const hasServices = plan.backup.docker !== null;
  const relocation = relocationOf(restore);
  const unordered = plan.recreated.filter((name) => relocation === null || !orderedFirst(relocation).includes(name));
  const { powerOff: running = [], unfenced = [] } = restore.observed?.succession.fence ?? {};
  const before = { managers: 1, reachable: 1, needed: 1 };
  const receivers = new Set(plan.copies.filter(({ isSentEarly }) => isSentEarly).map(({ node }) => node));

  return [
    {
      id: 'create',
      title: 'recreate lost machines',
      isNeeded: plan.recreated.length > 0,
      step: unordered.length > 0 ? { do: 'create', on: unordered } : undefined,
      run: (stage) => swarm.runMachineStep(stage, stepOf({ title: '', step: { do: 'create', on: plan.recreated } })),
    },
    machinePhase({ id: 'open', title: OPEN, step: { do: 'open', on: coming } }),
    {
      id: 'take back',
      title: "erase another cluster's identity and Swarm state",
      isNeeded: plan.foreign.length > 0,
      step: { do: 'bootstrap', on: plan.foreign },
      run: swarm.takeBackManagers,
    },
    {
      id: 'erase',
      title: "erase the managers' state, because Docker's is unusable",
      isNeeded: plan.stateless.length > 0,
      step: { do: 'clear', on: plan.stateless },
      run: ({ session }) => eraseManagers(session.access, plan.stateless),
    },
    machinePhase({ id: 'bootstrap', title: LACK, step: { do: 'bootstrap', on: coming } }),
    optional({
      id: 'group setup',
      title: "run the groups' setup",
      isNeeded: plan.setup?.hasGroupSetup === true,
      step: onCluster(restore, 'setup'),
      run: swarm.setUpFirstMachines,
    }),
    {
      id: 'still lost',
      title: 'checking the former managers again',
      isNeeded: plan.recreated.length + plan.unanswered.length > 0,
      run: swarm.requireManagersStillLost,
    },
    {
      id: 'stop returned',
      title: 'stopping the lost machines that have returned',
      isNeeded: plan.isRelocated && plan.leader === undefined,
      run: begin.stopReturnedMachines,
    },
    {
      id: 'fence',
      title: FENCE_TITLE,
      isNeeded: running.length + unfenced.length > 0,
      step: running.length > 0 ? { do: 'stop', on: running.map(({ name }) => name) } : undefined,
      run: fenceFormerMachines,
    },
    {
      id: 'destination',
      title: `take over ${plan.setup?.destination}`,
      isNeeded: plan.setup !== null,
      step: onCluster(restore, 'update'),
      run: begin.takeOverDestination,
    },

    // Docker's election takes 10 to 20 s, so these transfers run beside it. They activate nothing.
    {
      id: 'send images',
      title: `sending the stored images to ${first}`,
      after: ['still lost'],
      isNeeded: hasServices && plan.hasImages,
      run: swarm.sendImages,
    },
    ...[...receivers].map(
      (node): Phase<SwarmStage> => ({
        id: `send to ${node}`,
        title: `sending volumes to ${node}`,
        after: ['still lost'],
        run: (stage, signal) => swarm.sendVolumes(stage, node, signal),
      }),
    ),

    {
      id: 'stamps',
      title: 'checking the surviving data',
      after: ['destination'],
      isNeeded: plan.copies.length > 0,
      run: consultSurvivors,
    },
    {
      id: 'mark',
      title: 'marking the empty volumes',
      after: ['stamps'],
      isNeeded: plan.copies.some(({ exposedOn }) => exposedOn !== null),
      run: markEmptyCopies,
    },
    machinePhase({
      id: 'restore',
      title: hasServices ? 'restore the backup, including services' : 'restore the backup',
      after: ['mark'],
      step: { do: 'restore', on: [first], as: 'manager' },
    }),
    { id: 'hand over', title: 'recording the restore', after: ['restore'], run: swarm.handOverRestore },
    {
      id: 'hold',
      title: 'stopping the services that wait for data',
      after: ['hand over'],
      isNeeded: plan.copies.length > 0,
      run: holdServices,
    },

    machinePhase({
      id: 'rejoin',
      title: 'workers that are in the backup',
      after: ['hold'],
      step: { do: 'rejoin', on: plan.rejoining, as: 'worker', before },
    }),
    machinePhase({
      id: 'join strangers',
      title: 'workers that joined after the backup was taken',
      after: ['rejoin'],
      step: { do: 'join', on: plan.strangers, as: 'worker', before },
    }),
    machinePhase({
      id: 'join workers',
      title: 'replaces a lost worker',
      after: ['join strangers'],
      step: { do: 'join', on: plan.bare, as: 'worker', before },
    }),
    machinePhase({
      id: 'join managers',
      title: 'additional managers',
      after: ['join workers'],
      step: { do: 'join', on: others, as: 'manager', before },
    }),
    {
      id: 'joined',
      title: 'joining the machines that started late',
      after: ['join managers'],
      isNeeded: plan.recreated.length > 0,
      run: swarm.joinStragglers,
    },

    {
      id: 'label',
      title: `restore ${plan.hasImages ? "the stored images, and the nodes' labels" : "the nodes' labels"} and availability`,
      after: ['joined', 'send images'],
      step: { do: 'label', on: [first] },
      run: swarm.restoreImagesAndLabels,
    },
    { id: 'activate', title: "waiting for Docker's managers", after: ['label'], run: swarm.activateManagers },
    ...dataPhases(restore, receivers),
    { id: 'journal', title: 'cleaning up', run: swarm.endSwarmStage },
  ];
}

/**
 * Each volume has its own phases, so that no service waits for the data of another. A service without a pin waits until
 * every node takes tasks, or it could start on the wrong one. `receivers` are the nodes that have a phase `send to NODE`.
 */
function dataPhases({ plan, request }: Planned, receivers: ReadonlySet<string>): Phase<DataStage>[] {
  const volumePhases = (volume: string, copies: readonly PlannedCopy[]): Phase<DataStage>[] => {
    const saved = copies.filter(({ backup, isOnDisk }) => backup !== null || isOnDisk).map(({ node }) => node);
    const transfers = copies.filter(({ node }) => receivers.has(node)).map(({ node }) => `send to ${node}`);
    const outer = copies.flatMap(({ within }) => within).map((path) => `copy ${path}`);
    // Any node of its zone may get a disk.
    const nodes = copies.some(({ isOnDisk }) => isOnDisk) ? 'activate' : 'joined';

    return [
      {
        id: `copy ${volume}`,
        title: copyTitle(volume, copies),
        after: [nodes, ...transfers, ...outer],
        step: saved.length === 0 ? undefined : { do: 'copy', on: saved, subject: volume },
        run: (stage, signal) => placeVolume(stage, volume, signal),
      },
      {
        id: `start pinned ${volume}`,
        title: `starting the services of ${volume}`,
        after: [`copy ${volume}`, 'data record'],
        run: (stage) => start.startServicesOf(stage, volume, { isPinned: true }),
      },
      {
        id: `start unpinned ${volume}`,
        title: `starting the services of ${volume}`,
        after: [`start pinned ${volume}`, 'activate'],
        run: (stage) => start.startServicesOf(stage, volume, { isPinned: false }),
      },
    ];
  };

  return [
    {
      id: 'data record',
      title: 'restoring the data record',
      after: ['label'],
      isNeeded: (plan.backup.data ?? []).length > 0,
      run: start.restoreRecordOfData,
    },
    ...outerFirst(plan.copies).flatMap(([volume, copies]) => volumePhases(volume, copies)),
    {
      id: 'start dependents',
      title: 'starting services in the order of their dependencies',
      after: ['activate'],
      isNeeded: plan.copies.length > 0,
      run: start.startDependents,
    },
    {
      id: 'await tasks',
      title: 'waiting for the services to start',
      isNeeded: request.timeoutMs === null && plan.copies.length > 0,
      run: start.awaitTasks,
    },
  ];
}

/** Groups the copies by volume. A bind mount comes after those that contain it, which have shorter paths. */
function outerFirst(copies: readonly PlannedCopy[]): [string, PlannedCopy[]][] {
  const isNested = copies.some(({ within }) => within.length > 0);
  const depthOf = (volume: string): number => (isNested && isBindPath(volume) ? volume.length : 0);
  return [...Map.groupBy(copies, ({ volume }) => volume)].toSorted(([a], [b]) => depthOf(a) - depthOf(b));
}

function copyTitle(volume: string, copies: readonly PlannedCopy[]): string {
  if (copies.some(({ survivor }) => survivor !== null))
    return `attach the surviving disk of volume ${volume}, which is newer than the backup, and start its services`;

  const savedAt = copies.find(({ backup }) => backup !== null)?.backup?.savedAt;
  if (savedAt === undefined && !copies.some(({ isOnDisk }) => isOnDisk)) return `checking ${describeData(volume)}`;

  const moment = savedAt === undefined ? '' : ` as of ${new Date(savedAt).toISOString()}`;
  return `restore ${describeData(volume)}${moment} unless a node has the current data, and start its services`;
}

const recordPhases = (restore: Planned): Phase<Restore>[] => [
  { id: 'ssh', title: 'checking the SSH key on the surviving workers', run: finish.checkSurvivors },
  {
    id: 'records',
    title: "restore the cluster's records, with any groups paused",
    isNeeded: restore.plan.setup !== null,
    step: onCluster(restore, 'update'),
    run: finish.restoreClusterRecords,
  },
  {
    id: 'regions',
    title: REGIONS_TITLE,
    isNeeded: restore.plan.isRelocated,
    step: onCluster(restore, 'update'),
    run: finish.replaceRegions,
  },
];

function finishPhases(restore: Planned): Phase<Restore>[] {
  const { setup, writesClusterFile, servers } = restore.plan;
  const update = onCluster(restore, 'update');

  return [
    ...(setup?.resources ?? []).map((kind) =>
      optional<Restore>({
        id: `restore ${kind}`,
        title: `restore the ${kind}`,
        step: update,
        run: (context) => finish.restoreResource(context, kind),
      }),
    ),
    optional({
      id: 'controller',
      title: 'restore the controller',
      isNeeded: setup?.hasController === true,
      step: onCluster(restore, 'start'),
      run: finish.restoreController,
    }),
    optional({
      id: 'cluster file',
      title: 'write the cluster file',
      isNeeded: writesClusterFile,
      step: update,
      run: finish.writeLostClusterFile,
    }),
    {
      id: 'end',
      title: 'record the restore, so that latest continues from this backup',
      isNeeded: setup !== null,
      step: update,
      run: finish.endFullRestore,
    },
    {
      id: 'end of a file',
      title: 'reconnect any load balancers, and record the restore',
      isNeeded: setup === null,
      step: update,
      run: finish.endFileRestore,
    },
    {
      id: 'verify',
      title: 'wait until the application is healthy',
      isNeeded: restore.request.timeoutMs !== null,
      step: onCluster(restore, 'verify'),
      run: finish.verifyApplication,
    },
    {
      id: 'servers in file',
      title: 'write the new servers to the cluster file',
      isNeeded: servers.length > 0,
      step: update,
      run: recordServersInFile,
    },
  ];
}
