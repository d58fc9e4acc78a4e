import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { compressNames } from '../../range/compress.ts';
import { onManager } from '../../swarm/controller/manager-files.ts';
import { activityRecord, INACTIVE, installationRecord, readInstallation } from '../../swarm/controller/record.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { buildVersion } from '../../swarm-agent/bundle.ts';
import { applyRules, planCluster } from '../../workspace/network/network-plan.ts';
import { recordController } from '../../workspace/shared-state.ts';
import { onEachManager } from '../../workspace/spread-controller.ts';
import { withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { GroupState } from '../declaration/group-state.ts';
import { collectSecrets } from './collect-secrets.ts';
import { type Program, readProgram } from './program.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import {
  finishInstallation,
  canReconfigure,
  reconfigureController,
  deployController,
  LEASE,
  managersOf,
  readInstalled,
  requireRoutes,
} from './deploy-controller.ts';
import {
  changedSecrets,
  changedSetup,
  type ControllerSetup,
  DEFAULT_SETUP,
  describeSetup,
  type SecretChange,
  type SetupChange,
  setupIn,
  withSetup,
} from './setup.ts';
import { controllerConfig } from './share-config.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { NO_BALANCERS, readStored } from '../declaration/balancers-record.ts';
import { dnsRecord, proxyRecord } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

export interface InstallRequest extends SetupChange {
  /** What the controller is required for, such as "run scheduled backups". */
  readonly purpose?: string | undefined;
  /** The operator has already agreed to what goes onto the managers. */
  readonly confirmed?: boolean | undefined;
  /** Supplies the secrets that can be replaced if no manager has the installed ones. */
  readonly lostSecrets?: () => Promise<readonly SecretChange[]>;
}

export const CLUSTER_KEYS = "The cluster's CA key, and its SSH key, which gives root access to every machine";

export function listCredentials(ws: Workspace, items: readonly string[]): void {
  const list = items.map((item) => `  ${item}`).join('\n');
  ws.tell(
    'controller',
    `The controller stores the following, encrypted, on every current and future manager:\n${list}`,
  );
}

/** The installed setup. A reinstallation is the repair for a controller that no manager has, so that only warns. */
async function setupToKeep(ws: Workspace, { lostSecrets }: InstallRequest): Promise<ControllerSetup> {
  try {
    const installed = await readInstalled(ws);
    return installed === null ? DEFAULT_SETUP : setupIn(installed.secrets, installed.installation);
  } catch (error) {
    if (!isBeltError(error, 'failed')) throw error;
    ws.tell('controller_problem', `${error.message}. Set its hook, variables and notifications again.`);
    return { ...DEFAULT_SETUP, secrets: changedSecrets([], (await lostSecrets?.()) ?? []) };
  }
}

/** Installs or replaces the controller, and returns the managers that run it. Throws `protected` if declined. */
export async function installController(ws: Workspace, request: InstallRequest): Promise<string[]> {
  const { heals, purpose, env = [] } = request;
  const { voters } = await managersOf(ws);
  const groups = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const applied = heals ? (await GroupState.read(swarm)).current.groups : {};
    if (!heals || Object.keys(applied).length > 0) return applied;
    throw new BeltError('failed', `Cluster ${ws.clusterName} has no groups because no cluster file has been applied`, {
      hint: { commands: [cmd`belt apply`], text: 'To run only schedules and notifications, add --no-heal.' },
    });
  });
  const given = env.filter((one) => !/^\w+=$/.test(one));
  const { declared } = heals ? await withSwarm(ws, ws.cluster(), readStored) : NO_BALANCERS;
  const balancerDrivers = [...new Set(Object.values(declared).map(({ driver }) => driver))];
  const collected = await collectSecrets(ws, {
    heals,
    groups,
    balancerDrivers,
    env: given,
    hook: request.hook ?? null,
  });
  const setup = changedSetup(request.base ?? (await setupToKeep(ws, request)), request, collected);
  const names = voters.map(({ name }) => name);
  await requireRoutes(ws, names);
  if (!request.confirmed)
    listCredentials(ws, [...new Set([CLUSTER_KEYS, ...collected.listed, ...describeSetup(setup)])]);
  endDryRun(ws, stepOn('setup', names, 'install the controller'));
  const message = `Install the controller on ${compressNames(names)}${purpose === undefined ? '' : ` to ${purpose}`}?`;
  if (!request.confirmed) await ws.ask({ code: 'controller', message, default: false });
  const program = await ws.during('look', 'packing belt', null, ws.ports.controllerProgram ?? readProgram);
  await confirmFacts(ws);
  const options = { everyMs: setup.everyMs, drainMs: setup.drainMs, config: await controllerConfig(ws) };
  const secrets = withSetup({ cluster: ws.clusterName, env: collected.env, files: collected.files, hook: null }, setup);
  return withLease(ws, (leased) => deployController(leased, program, options, secrets), LEASE);
}

/** Updates a controller of another version, after the agents of `upgraded` were, if one of them is a manager. */
export async function upgradeController(ws: Workspace, upgraded: readonly string[]): Promise<void> {
  const current = await withSwarm(ws, ws.cluster(), readInstallation);
  if (current === null || current.version === buildVersion()) return;
  if (upgraded.some((name) => Object.hasOwn(current.managers, name))) await updateController(ws);
}

/** Gives the installed controller `changes` and this directory's keys, and this belt's program if it has another. */
export async function updateController(ws: Workspace, changes: readonly SecretChange[] = []): Promise<void> {
  const pack = (): Promise<Program> =>
    ws.during('look', 'packing belt', null, ws.ports.controllerProgram ?? readProgram);
  const current = await withSwarm(ws, ws.cluster(), readInstallation);
  if (current === null) return;
  await finishInstallation(ws, current);

  // Packing can take a minute, so it precedes the lease.
  const program = (await canReconfigure(ws, current)) ? null : await pack();

  const update = async (leased: Workspace): Promise<void> => {
    const installed = await readInstalled(leased);
    if (installed === null) return;
    const { installation, secrets } = installed;
    const setup = setupIn(secrets, installation);
    const changed = withSetup(secrets, { ...setup, secrets: changedSecrets(setup.secrets, changes) });
    const names = (await canReconfigure(leased, installation))
      ? await reconfigureController(leased, { installation, secrets: changed })
      : await deployController(leased, program ?? (await pack()), installation, changed);
    ws.tell('controller', `Updated the controller on ${compressNames(names)}`);
  };
  await withLease(ws, update, LEASE);
}

/** Sites keep answering without the controller, so its absence would go unnoticed until a certificate expires. */
async function warnOfUnmanagedDomains(ws: Workspace, swarm: Swarm): Promise<void> {
  if ((await proxyRecord.value(swarm)).isEnabled)
    ws.tell('domain_problem', 'Without the controller, the certificates of your domains are not renewed');

  const { entry } = await dnsRecord.value(swarm);
  if (entry !== null) ws.tell('domain_problem', `Without the controller, DNS records in ${entry.zone} are not updated`);
}

/**
 * Removes the controller, its secrets and its firewall rules, and returns the managers that were cleaned. Safe to
 * rerun. Throws `partly` if a manager is unreachable.
 */
export function uninstallController(here: Workspace): Promise<string[]> {
  const uninstall = async (ws: Workspace): Promise<string[]> => {
    const { reached, away } = await managersOf(ws);
    await withSwarm(ws, ws.cluster(), (swarm) => warnOfUnmanagedDomains(ws, swarm));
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
      await activityRecord.merge(swarm, () => INACTIVE, ws.signal);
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
          hint: cmd`belt controller uninstall`,
        },
      );
    return reached.map(({ name }) => name);
  };
  return withLease(here, uninstall, LEASE);
}

/** Gives the controller this directory's CAs, before and after a rotation. Returns why that failed, or null. */
export async function tryUpdatingController(ws: Workspace): Promise<string | null> {
  try {
    await updateController(ws);
    return null;
  } catch (error) {
    if (!isBeltError(error) || ws.signal.aborted) throw error;
    const advice = 'Run belt controller install. If healing is off, add --no-heal.';
    return `Failed to give the controller the new CA: ${error.message}. ${advice}`;
  }
}
