/** Installs, updates and removes the controller on the managers (`belt keep --install`, `--uninstall`). */
import { randomBytes } from 'node:crypto';

import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { areConnected } from '../../planning/network/place.ts';
import { compressNames } from '../../range/compress.ts';
import type { MachineRecord } from '../../state/state.ts';
import type { SwarmAccess } from '../../swarm/client/operations.ts';
import { hasQuorum, noSwarm, quorumError } from '../../swarm/client/survey.ts';
import { onManager } from '../../swarm/controller/manager-files.ts';
import {
  activityRecord,
  INACTIVE,
  type Installation,
  installationRecord,
  readInstallation,
} from '../../swarm/controller/record.ts';
import { type ControllerSecrets, decryptSecrets, encryptSecrets } from '../../swarm/controller/secrets.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { buildVersion } from '../../swarm-agent/bundle.ts';
import { applyRules, planCluster, refusePlan } from '../../workspace/network/network-plan.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { recordController } from '../../workspace/shared-state.ts';
import { onEachManager } from '../../workspace/spread-controller.ts';
import { withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { configText } from '../cluster/share-cluster.ts';
import { GroupState } from '../groups/group-state.ts';
import { clusterKeys, collectSecrets, type SecretsRequest } from './collect-secrets.ts';
import { type Program, packController, readProgram } from './program.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';

export interface InstallRequest extends Omit<SecretsRequest, 'usesS3'>, Pick<Installation, 'everyMs' | 'drainMs'> {}

/** The controller's check may be running, and is worth waiting for, ms. */
const LEASE = { waitMs: 120_000 } as const;

/** The managers, split by whether they respond. Throws `no_quorum`. */
async function managersOf(ws: Workspace) {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const survey = await swarm.census();
    if (survey.voters.length === 0) throw noSwarm();
    if (!hasQuorum(survey)) throw quorumError(survey, swarm);
    const { machines } = ws.cluster().state;
    const reached = survey.reachable.flatMap((name) => machines[name] ?? []);
    const away = survey.voters.map(({ name }) => name).filter((name) => !reached.some((one) => one.name === name));
    return { voters: survey.voters, reached, away };
  });
}

/** Installs or replaces the controller, and returns the managers that run it. Throws `protected` if declined. */
export async function installController(ws: Workspace, request: InstallRequest): Promise<string[]> {
  const { voters } = await managersOf(ws);
  const { schedule } = await withSwarm(ws, ws.cluster(), async (swarm) => {
    if (Object.keys((await GroupState.read(swarm)).current.groups).length > 0) return readVolumeBackups(swarm);
    throw new BeltError('failed', `Cluster ${ws.clusterName} has no groups because no cluster file has been applied`, {
      hint: cmd`belt apply`,
    });
  });
  const usesS3 = schedule?.to?.startsWith('s3://') === true;
  const { listed, ...collected } = await collectSecrets(ws, { ...request, usesS3 });
  const names = voters.map(({ name }) => name);
  await requireRoutes(ws, names);
  if (schedule !== null && !usesS3)
    ws.tell('controller_problem', 'The managers will not run the volume backup schedule, because it does not use S3.');
  const items = ["The cluster's CA key, and its SSH key, which gives root access to every machine", ...listed];
  const list = items.map((item) => `  ${item}`).join('\n');
  ws.tell(
    'controller',
    `The controller stores the following, encrypted, on every current and future manager:\n${list}`,
  );
  endDryRun(ws, stepOn('setup', names, 'install the controller'));
  await ws.ask({ code: 'controller', message: `Install the controller on ${compressNames(names)}?`, default: false });
  const program = await ws.during('look', 'packing belt', null, readProgram);
  const { text: config } = await configText(await ws.settings(), false);
  const { everyMs, drainMs } = request;
  const secrets = { ...collected, cluster: ws.clusterName };
  return withLease(ws, (leased) => deploy(leased, program, { everyMs, drainMs, config }, async () => secrets), LEASE);
}

/** Throws `refused` if a manager has no route to a machine that only has a private address. */
async function requireRoutes(ws: Workspace, managers: readonly string[]): Promise<void> {
  const { peerings } = networkSettings(await ws.settings());
  const { machines } = ws.cluster().state;
  const isCutOff = ({ publicIpv4, network }: MachineRecord): boolean =>
    publicIpv4 === null &&
    network !== null &&
    managers.some((name) => !areConnected(machines[name]?.network ?? network, network, peerings));
  const names = Object.values(machines).flatMap((machine) => (isCutOff(machine) ? [machine.name] : []));
  if (names.length > 0)
    throw new BeltError('refused', `Not every manager can reach ${compressNames(names)}, which has no public address`, {
      hint: { commands: [cmd`belt network`], text: 'Peer the networks and list them in peered_networks.' },
    });
}

/** Updates a controller of another version, after the agents of `upgraded` were, if one of them is a manager. */
export async function upgradeController(ws: Workspace, upgraded: readonly string[]): Promise<void> {
  const current = await withSwarm(ws, ws.cluster(), readInstallation);
  if (current === null || current.version === buildVersion()) return;
  if (upgraded.some((name) => Object.hasOwn(current.managers, name))) await updateController(ws);
}

/** Gives the installed controller this belt's program and this directory's keys, and keeps its credentials. */
async function updateController(ws: Workspace): Promise<void> {
  const program = await ws.during('look', 'packing belt', null, readProgram);
  const update = async (leased: Workspace): Promise<void> => {
    const installation = await withSwarm(leased, leased.cluster(), readInstallation);
    if (installation === null) return;
    const names = await deploy(leased, program, installation, async (access, machines, key) => {
      const outcomes = await onEachManager(access, machines, (machine) => onManager(access, machine, 'secrets'));
      const texts = outcomes.flatMap((one) => (one.ok ? [{ name: one.name, text: one.value }] : []));
      const found = texts.find(({ name }) => Object.hasOwn(installation.managers, name));
      if (found !== undefined) return decryptSecrets(found.text, key);
      throw new BeltError('failed', 'No reachable manager has the controller', { hint: cmd`belt keep --install` });
    });
    ws.tell('controller', `Updated the controller on ${compressNames(names)}`);
  };
  await withLease(ws, update, LEASE);
}

type SecretsFrom = (access: SwarmAccess, machines: readonly MachineRecord[], key: string) => Promise<ControllerSecrets>;

/** Uploads and verifies a new revision on every reachable manager before any of them switches to it. */
async function deploy(
  ws: Workspace,
  program: Program,
  options: Pick<Installation, 'everyMs' | 'drainMs' | 'config'>,
  secretsFrom: SecretsFrom,
): Promise<string[]> {
  const { voters, reached, away } = await managersOf(ws);
  const names = reached.map(({ name }) => name);
  const revision = randomBytes(8).toString('hex');
  const managers = Object.fromEntries(
    voters.filter(({ name }) => names.includes(name)).map((one) => [one.name, one.id]),
  );
  await withSwarmAccess(ws, async (access, { store }) => {
    const onAll = async (action: Parameters<typeof onManager>[2], stdin?: Buffer): Promise<void> => {
      const outcomes = await onEachManager(access, reached, (machine) => onManager(access, machine, action, stdin));
      for (const outcome of outcomes) if (!outcome.ok) throw outcome.error;
    };
    const planned = await planCluster(ws, { ...store.state, hasController: true });
    refusePlan(planned.plan);
    await ws.during('copy', 'installing the controller', null, async (report) => {
      const key = await onManager(access, reached[0] as MachineRecord, 'key');
      const secrets = await secretsFrom(access, reached, key);
      const config = Buffer.from(options.config).toString('base64');
      const files = {
        ...secrets.files,
        ...clusterKeys(ws, access),
        [`project/.belt/${ws.clusterName}/config.yml`]: config,
      };
      const archive = await packController(program, revision, encryptSecrets({ ...secrets, files }, key));
      try {
        report({ note: 'uploading' });
        await onAll('stage', archive);
        report({ note: 'verifying access to the cloud' });
        await onAll('check');
      } catch (error) {
        await onAll('discard').catch(() => undefined);
        throw error;
      }
      report({ note: 'starting' });
      const version = buildVersion();
      await installationRecord.update(access.swarm, () => ({ ...options, revision, version, managers }));
      await store.change((state) => {
        state.hasController = true;
      });
      await applyRules(ws, store, planned);
      await onAll('activate');
    });
    await journalDecision(access.swarm, {
      action: 'keep --install',
      on: names,
      why: `version ${buildVersion()}`,
    });
  });
  if (away.length > 0)
    ws.tell('controller_problem', `${compressNames(away)} is unreachable, and gets the controller when it returns`);
  return names;
}

/**
 * Removes the controller, its secrets and its firewall rules, and returns the managers that were cleaned. Safe to
 * rerun. Throws `partly` if a manager is unreachable.
 */
export function uninstallController(here: Workspace): Promise<string[]> {
  const uninstall = async (ws: Workspace): Promise<string[]> => {
    const { reached, away } = await managersOf(ws);
    endDryRun(
      ws,
      stepOn(
        'clear',
        reached.map(({ name }) => name),
        'remove the controller and revoke its certificates',
      ),
    );
    const failure = await withSwarmAccess(ws, async (access) => {
      const { swarm } = access;
      await installationRecord.update(swarm, () => null);
      const outcomes = await onEachManager(access, reached, (machine) => onManager(access, machine, 'remove'));
      await activityRecord.update(swarm, () => INACTIVE);
      const { certificates } = await swarm.cluster('certs.list', {});
      const own = certificates.filter(({ role, name }) => role === 'operator' && name?.startsWith('controller.'));
      for (const name of new Set(own.map((one) => one.name)))
        await swarm.cluster('certs.revoke', { which: `operator:${name}` });
      await journalDecision(swarm, {
        action: 'keep --uninstall',
        on: reached.map(({ name }) => name),
        why: 'by an operator',
      });
      return outcomeError(outcomes, 'cleaned');
    });
    await recordController(ws, false);
    await ws.change(async ({ store }) => applyRules(ws, store, await planCluster(ws, store.state)));
    if (failure !== null) throw failure;
    if (away.length > 0)
      throw new BeltError(
        'partly',
        `${compressNames(away)} is unreachable and may still have the controller's secrets`,
        {
          hint: cmd`belt keep --uninstall`,
        },
      );
    return reached.map(({ name }) => name);
  };
  return withLease(here, uninstall, LEASE);
}

/** Gives the controller the new CA after a rotation. Returns why that failed, or null. */
export async function tryUpdatingController(ws: Workspace): Promise<string | null> {
  try {
    if ((await withSwarm(ws, ws.cluster(), readInstallation)) !== null) await updateController(ws);
    return null;
  } catch (error) {
    if (!isBeltError(error) || ws.signal.aborted) throw error;
    return `Failed to give the controller the new CA: ${error.message}. Run belt keep --install.`;
  }
}
