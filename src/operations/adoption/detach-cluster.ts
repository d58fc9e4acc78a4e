/** `belt cluster detach`: removes belt from every machine, and leaves Docker's swarm and its tasks running. */
import * as v from 'valibot';
import { existsSync } from 'node:fs';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { cmd, failureIn, BeltError, type Outcome } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import {
  type DetachBlocker,
  type NeededImage,
  detachBlockers,
  detachWarnings,
  neededImages,
  MESH_BLOCKER,
  requiresImage,
} from '../../planning/adoption/detach.ts';
import { ApiService } from '../../planning/docker/objects.ts';
import { repositoryOf, storedDigest } from '../../planning/images/reference.ts';
import { eraseState } from '../../planning/steps/grants.ts';
import type { Step, Actions } from '../../planning/steps/step.ts';
import { quoteWord } from '../../quote.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../../range/counted.ts';
import { readAdoption, updateAdoption } from '../../state/adoption.ts';
import { clusterPublicKey, clusterExists, openCluster } from '../../state/cluster.ts';
import { type HostShell, uninstallAgent, authorizeKey } from '../../swarm/adoption/inspect-host.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { unfinishedIn, describeUnfinished } from '../../swarm/records/unfinished.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { waitingHolds, settleHolds } from '../../swarm/volumes/holds.ts';
import { readSshKey } from '../../workspace/access/ssh-key.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { stepOn, endDryRun } from '../../workspace/propose.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { describeBackups, keepKeys, keepSshKey, keepBackups } from '../cluster/keep-backups.ts';
import { reportMissingCluster, forgetCluster } from '../cluster/forget-cluster.ts';
import { uninstallController } from '../controller/install-controller.ts';
import { removeContext } from '../docker/docker-context.ts';
import { inspectAll, onHosts, machineShell } from '../hosts/host-shells.ts';
import { keepVariableFiles, readVariableFiles, type VariableFile } from './keep-variables.ts';
import { removeAdoptedFile } from './record-hosts.ts';
import { refreshBeforeCommand } from '../../workspace/inventory/refresh.ts';
import { KINDS } from '../resources/kinds.ts';
import { forgottenData } from '../../planning/volumes/remains.ts';
import { knownRestores } from '../../workspace/unfinished-restore.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import { unfinishedRestores } from '../../planning/recovery/unfinished.ts';
import { beforeRemovalIfReachable, readLastingKeys } from '../declaration/kind-hooks.ts';
import type { LastingKey } from '../declaration/resource-kind.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';
import { hasStore } from '../../workspace/write-keys.ts';

export interface DetachChoice {
  /** Continue although machines are unreachable, the managers cannot be asked, or an operation is unfinished. */
  readonly force: boolean;
}

export interface Detached {
  readonly detached: readonly string[];
  /** Unreachable machines, which still have the agent. */
  readonly skipped: readonly string[];
}

interface Dependencies {
  readonly blockers: readonly DetachBlocker[];
  readonly warnings: readonly string[];
  readonly images: readonly NeededImage[];
  /** The CPU of each node, by machine name. */
  readonly cpus: ReadonlyMap<string, string>;
  readonly held: readonly string[];
  readonly hasController: boolean;
  readonly variables: readonly VariableFile[];
  readonly keys: readonly LastingKey[];
}

const RESOLVED: Dependencies = {
  blockers: [],
  warnings: [],
  images: [],
  cpus: new Map(),
  held: [],
  hasController: false,
  variables: [],
  keys: [],
};
const Autolocked = v.object({ Spec: v.object({ EncryptionConfig: v.object({ AutoLockManagers: v.literal(true) }) }) });

async function readDependencies(ws: Workspace, swarm: Swarm, force: boolean): Promise<Dependencies> {
  const [{ nodes: rows }, workload, services, info, unfinished, controller] = await Promise.all([
    swarm.cluster('cluster.nodes', {}),
    readWorkload(swarm),
    readList(swarm, '/services', ApiService),
    swarm.engine({ method: 'GET', path: '/swarm' }),
    swarm.cluster('cluster.journal', { limit: 1000 }).then(({ entries }) => unfinishedIn(entries, ws.ports.now())),
    readInstallation(swarm),
  ]);
  const view = { hasAutolock: v.is(Autolocked, info), services, waiting: waitingHolds(swarm, { rows, workload }) };
  const open = [
    ...unfinishedRestores(await knownRestores(ws, swarm)).map(({ message, commands: [command] }) => ({
      message,
      command,
    })),
    ...unfinished.map((one) => ({ message: describeUnfinished(one), command: [{ shell: one.next }] })),
    ...rows
      .filter(({ name }) => swarm.machine(name) === undefined)
      .map(({ name }) => ({ message: `Node ${name} has no machine in this directory`, command: cmd`belt doctor` })),
  ];
  const cpus = new Map(workload.nodes.map(({ id, arch }) => [id, arch]));
  const { record } = await readVolumeView({ swarm, signal: ws.signal }, { scan: mayAnswer });
  const warnings = [...detachWarnings(view), ...forgottenData(record)];
  const { files: variables, unreadable } = await readVariableFiles(ws, swarm);
  for (const { stack, file } of variables)
    warnings.push(`The stored variables of stack ${stack} will be saved unencrypted in ${file}`);
  warnings.push(...unreadable.map(({ message }) => message));
  for (const { detach } of KINDS) warnings.push(...((await detach?.(ws, swarm)) ?? []));

  return {
    blockers: [...detachBlockers(view), ...(force ? [] : [...open, ...unreadable])],
    warnings,
    images: neededImages(services),
    cpus: new Map(rows.flatMap(({ name, dockerId }) => (dockerId === null ? [] : [[name, cpus.get(dockerId) ?? '']]))),
    held: workload.services.filter(({ held }) => held).map(({ name }) => name),
    hasController: controller !== null,
    variables,
    keys: await readLastingKeys(ws, swarm),
  };
}

/** Inspects the machines and the swarm. Throws `refused` with every reason that prevents a detach. */
async function examine(ws: Workspace, machines: readonly Machine[], { force }: DetachChoice) {
  const { files, state } = ws.cluster();
  const outcomes = await ws.during('look', 'checking the machines', null, () => inspectAll(ws, machines));
  const hosts = outcomes.flatMap((one) => (one.ok ? { name: one.name, ...one.value } : []));
  const ours = hosts.filter(({ cluster }) => cluster === null || cluster === state.cluster.id);
  const known = agentCache(files).managers.map(({ name }) => name);
  const isResumed =
    readAdoption(files).detach !== undefined &&
    ours.some(({ name, isAgentRunning }) => known.includes(name) && !isAgentRunning);
  const unchecked = (error: unknown): Dependencies => {
    const message = `Cannot check which services depend on belt: ${failureIn(error).message}`;
    return force
      ? { ...RESOLVED, warnings: [message] }
      : {
          ...RESOLVED,
          blockers: [{ message: `${message} (--force skips the check)`, command: cmd`belt swarm status` }],
        };
  };
  const needs =
    isResumed || !ours.some(({ isBeltNode }) => isBeltNode)
      ? RESOLVED
      : await withSwarm(ws, ws.cluster(), (swarm) => readDependencies(ws, swarm, force)).catch(unchecked);
  const unreachable = outcomes.filter((one) => !one.ok);
  const usesMesh = agentCache(files).network === 'mesh' || ours.some((host) => host.usesMesh);
  const blockers = [
    ...(usesMesh ? [MESH_BLOCKER] : []),
    ...needs.blockers,
    ...(force ? [] : unreachable).map(({ name, error }) => ({
      message: `${name}: ${error.message} (--force leaves belt on it)`,
      command: cmd`belt ssh ${name} true`,
    })),
  ];
  if (blockers.length > 0)
    throw new BeltError(
      'refused',
      `Cannot detach cluster ${ws.clusterName}:\n${blockers.map(({ message }) => `  ${message}`).join('\n')}`,
      {
        hint: { commands: blockers.slice(0, 5).map(({ command }) => command), verbatim: true },
      },
    );
  const named = (isManager: boolean): string[] =>
    ours
      .filter(({ name, swarm }) => (swarm?.ControlAvailable === true || known.includes(name)) === isManager)
      .map(({ name }) => name);
  return { needs, managers: named(true), workers: named(false), skipped: unreachable.map(({ name }) => name) };
}

/**
 * Swarm starts a task from a local image with the right digest, so the services need no update. The tag protects the
 * copy from `docker image prune`.
 */
function pullScript(images: readonly NeededImage[], cpu: string): string {
  const lines = images.map((image) => {
    const reference = quoteWord(image.reference);
    const tag = quoteWord(`${repositoryOf(image.reference)}:${storedDigest(image.reference)?.slice(7, 19)}`);
    return `{ docker image inspect ${reference} >/dev/null 2>&1 || docker pull -q ${reference}; } && docker tag ${reference} ${tag} || ${requiresImage(image, cpu) ? 'exit 1' : ':'}`;
  });
  return ['PATH=$PATH:/usr/local/bin:/snap/bin', ...lines].join('\n');
}

/** Resolves what depends on belt and uninstalls it. Returns the machines that were skipped. */
async function uninstall(ws: Workspace, choice: DetachChoice): Promise<string[]> {
  const cluster = ws.cluster();
  const machines = await requireMachines(ws, cluster, Object.keys(cluster.state.machines));
  const { needs, managers, workers, skipped } = await examine(ws, machines, choice);
  const created = machines.filter(({ driver }) => !usesOwnServers(driver)).map(({ name }) => name);
  for (const warning of needs.warnings) ws.tell('left_behind', warning);
  if (created.length > 0)
    ws.tell(
      'machines_billed',
      `${compressNames(created)} and the cluster's networks, firewalls and load balancers stay with their provider, and belt can no longer change or remove them.`,
    );
  if (skipped.length > 0)
    ws.tell('left_behind', `The agent stays installed on ${compressNames(skipped)}, which gets no image copies.`);
  const nodes = [...managers, ...workers].filter((name) => needs.cpus.has(name));
  const steps = [
    ...stepOn(
      'copy',
      needs.images.length === 0 ? [] : nodes,
      `copy ${counted(needs.images.length, 'stored image')} into Docker`,
    ),
    ...stepOn('resume', needs.held, 'release the hold'),
    // The controller would replace machines whose agents are gone.
    ...stepOn('stop', needs.hasController ? managers : [], 'uninstall the controller'),
    ...[managers, workers].flatMap((names) => stepOn('clear', names, 'uninstall belt; Docker keeps running')),
    ...stepOn('label', managers.slice(0, 1), "remove belt's node labels, unless a service uses them"),
  ];
  endDryRun(ws, [...steps, ...stepOn('prune', [cluster.name], 'forget the cluster, and keep its backups')]);
  const message = `${describeBackups(ws, cluster, 'keep')}Remove belt from ${counted(machines.length, 'machine')} and forget cluster ${cluster.name}? The swarm keeps running.`;
  await ws.ask({ code: 'leave', message, default: false }, machines.map(eraseState));
  keepVariableFiles(ws, needs.variables);
  keepKeys(ws, cluster, needs.keys);

  const onAll = async (
    { on }: Step,
    title: string,
    act: (shell: HostShell, machine: Machine) => Promise<unknown>,
  ): Promise<void> => {
    const some = machines.filter(({ name }) => on.includes(name));
    const outcomes = await ws.during('change', title, null, () =>
      onHosts(ws, some, (machine) => act(machineShell(ws, machine), machine)),
    );
    const error = outcomeError(outcomes, 'detached');
    if (error !== null) throw error;
  };
  const warn = (what: string) => (error: unknown) =>
    ws.tell('left_behind', `Failed to ${what}: ${failureIn(error).message}`);
  const actions: Actions = {
    copy: (step) =>
      onAll(step, 'copying images', (shell, { name }) =>
        shell(pullScript(needs.images, needs.cpus.get(name) ?? ''), 'root'),
      ).catch((error: unknown) => (choice.force ? warn('copy the images')(error) : Promise.reject(error))),
    resume: () =>
      withSwarm(ws, cluster, async (swarm) => {
        const [waiting] = await settleHolds(swarm, {
          rows: (await swarm.cluster('cluster.nodes', {})).nodes,
          workload: await readWorkload(swarm),
        });
        if (waiting !== undefined) throw new BeltError('refused', waiting, { hint: cmd`belt swarm status` });
      }),
    stop: async () => {
      await beforeRemovalIfReachable(ws);
      await uninstallController(ws).catch((error: unknown) =>
        choice.force ? warn('uninstall the controller')(error) : Promise.reject(error),
      );
    },
    clear: (step) => {
      updateAdoption(cluster.files, { detach: 'checked' });
      return onAll(step, 'uninstalling belt', (shell, machine) =>
        uninstallAgent(shell, { grants: ws.grants, act: eraseState(machine), nodes: machines.length }),
      );
    },
    label: (step) =>
      onAll(step, 'removing labels', (shell) =>
        shell(renderShell('adoption/unlabel.sh', { labels: '{{json .Spec.Labels}}' }), 'root'),
      ).catch(warn("remove belt's node labels")),
  };
  // The journal ends with the agents.
  await runPlan(ws, { steps, actions, managers: null, journal: 'caller' });
  updateAdoption(cluster.files, { detach: 'uninstalled' });
  agentCache(cluster.files).learnManagers([], null);
  return skipped;
}

/** Removes the key from the hosts that adoption put it on. Returns whether any machine may still accept it. */
async function withdrawKey(ws: Workspace, machines: readonly Machine[]): Promise<boolean> {
  const { files } = ws.cluster();
  if (![files.sshKey, files.sshPublicKey].every(existsSync)) return false;
  const bastion = (await ws.settings()).top.ssh_proxy?.value;
  const outcomes: Outcome<boolean>[] = [];
  for (const isBastion of [false, true]) {
    const some = machines.filter(({ name }) => (name === bastion) === isBastion);
    outcomes.push(
      ...(await onHosts(ws, some, (machine) =>
        authorizeKey(machineShell(ws, machine), clusterPublicKey(files), 'remove'),
      )),
    );
  }
  return outcomes.some((one) => (one.ok ? !one.value : one.error.code !== 'ssh_auth'));
}

/** Detaches the cluster after confirmation. Null if it does not exist. Throws `refused`, `protected` or `partly`. */
export async function detachCluster(ws: Workspace, choice: DetachChoice): Promise<Detached | null> {
  if (!clusterExists(ws.home, ws.clusterName)) return reportMissingCluster(ws, ws.clusterName);
  await refreshBeforeCommand(ws, 'shared');
  await refuseProtected(ws, "belt's state is");
  const { files, state, name, tag } = ws.cluster();
  if (Object.values(state.machines).some(({ driver }) => driver === 'local'))
    throw new BeltError('refused', `Cluster ${name} has simulated machines, which do not exist without belt`, {
      hint: cmd`belt cluster rm ${name} --dry-run`,
    });
  const isUninstalled = readAdoption(files).detach === 'uninstalled' && agentCache(files).managers.length === 0;
  // Without the key, every machine would look unreachable.
  if (!isUninstalled) readSshKey(files);
  const skipped = isUninstalled
    ? []
    : await withLease(ws, (leased) => uninstall(leased, choice), { allowWithoutQuorum: true });
  endDryRun(ws, stepOn('prune', [name], 'forget the cluster, and keep its backups'));

  const cluster = ws.cluster();
  const machines = Object.values(cluster.state.machines);
  if (await withdrawKey(ws, machines)) keepSshKey(ws, cluster);
  const hosts = machines.filter(({ driver }) => usesOwnServers(driver)).map(({ id }) => id);
  if (hosts.length > 0) await (await ws.driver('generic')).destroy(hosts, ws.signal);
  const { close } = openCluster(ws.home, name, ws.command, ws.ports.now());
  try {
    removeContext(ws, tag);
    if (hasStore(ws)) await (await ws.ports.keyStore?.())?.closeStore(ws);
    keepBackups(ws, cluster);
    removeAdoptedFile(ws);
    forgetCluster(ws, name);
  } finally {
    close();
  }
  return { detached: machines.map((machine) => machine.name).filter((one) => !skipped.includes(one)), skipped };
}
