/** Copies a revision of the controller to the managers, and reads the installed one. */
import { randomBytes } from 'node:crypto';
import { gzipSync } from 'node:zlib';

import { asBeltError, failureIn, BeltError, cmd, isBeltError } from '../../errors.ts';
import { areConnected } from '../../planning/network/place.ts';
import { compressNames } from '../../range/compress.ts';
import type { MachineRecord } from '../../state/state.ts';
import { hasQuorum, noSwarm, quorumError, type Survey } from '../../planning/swarm/survey.ts';
import { onManager } from '../../swarm/controller/manager-files.ts';
import {
  healthRecord,
  type Installation,
  installationRecord,
  readInstallation,
} from '../../swarm/controller/record.ts';
import { type ControllerSecrets, decryptSecrets, encryptSecrets } from '../../swarm/controller/secrets.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { buildVersion } from '../../swarm-agent/bundle.ts';
import { applyRules, planCluster, refusePlan } from '../../workspace/network/network-plan.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { onEachManager } from '../../workspace/spread-controller.ts';
import { withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { clusterKeys } from './collect-secrets.ts';
import { type Program, packController } from './program.ts';
import { setupIn } from './setup.ts';
import { revokeFormerControllers } from '../../swarm/controller/revoke-former.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { activateController } from './activate-controller.ts';
import { withLease } from '../../workspace/with-lease.ts';

/** The controller's check may be running, and is worth waiting for, ms. */
export const LEASE = { waitMs: 120_000 } as const;

/** The managers, split by whether they respond. Throws `no_quorum`. */
export async function managersOf(
  ws: Workspace,
): Promise<{ voters: Survey['voters']; reached: MachineRecord[]; away: string[] }> {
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

/** Throws `refused` if a manager has no route to a machine that only has a private address. */
export async function requireRoutes(ws: Workspace, managers: readonly string[]): Promise<void> {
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

export interface Installed {
  readonly installation: Installation;
  readonly secrets: ControllerSecrets;
}

/** The reachable managers that have the controller, sorted by name. */
async function holdersOf(ws: Workspace, { managers }: Installation): Promise<MachineRecord[]> {
  const { reached } = await managersOf(ws);
  return reached.filter(({ name }) => Object.hasOwn(managers, name)).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns null if the controller is not installed. Throws `failed` if no reachable manager has it. */
export async function readInstalled(ws: Workspace): Promise<Installed | null> {
  const installation = await withSwarm(ws, ws.cluster(), readInstallation);
  if (installation === null) return null;
  const holders = await holdersOf(ws, installation);
  return withSwarmAccess(ws, async (access) => {
    let why = '';
    for (const machine of holders) {
      try {
        const [text, key] = await Promise.all([
          onManager(access, machine, 'secrets'),
          onManager(access, machine, 'key'),
        ]);
        return { installation, secrets: decryptSecrets(text, key) };
      } catch (error) {
        if (!isBeltError(error) || error.code === 'state_newer' || ws.signal.aborted) throw error;
        why = `: ${error.message}`;
      }
    }
    throw new BeltError('failed', `No reachable manager has the controller${why}`, {
      hint: cmd`belt controller install`,
    });
  });
}

/** Starts a revision that an interrupted command has uploaded and recorded, but has not started on any manager. */
export async function finishInstallation(ws: Workspace, installation: Installation): Promise<void> {
  if (ws.choice.dryRun) return;
  const health = await withSwarm(ws, ws.cluster(), (swarm) => healthRecord.value(swarm));
  if (health?.revision !== installation.revision || health.succeededAt !== null) return;

  const holders = await holdersOf(ws, installation);
  const findWaiting = async (access: SwarmAccess): Promise<MachineRecord[]> => {
    const staged = await onEachManager(access, holders, (machine) => onManager(access, machine, 'staged'));
    return holders.filter((_, at) => staged[at]?.ok && staged[at].value === installation.revision);
  };
  // Whatever requires the managers' files reports a folder that cannot log in.
  const waiting = await withSwarmAccess(ws, findWaiting).catch(failureIn);
  if (isBeltError(waiting) || waiting.length === 0) return;

  const activate = (leased: Workspace): Promise<void> =>
    withSwarmAccess(leased, async (access, { store }) => {
      await store.change((state) => {
        state.hasController = true;
      });
      await applyRules(leased, store, await planCluster(leased, store.state));
      const managers = await findWaiting(access);
      for (const machine of managers) await onManager(access, machine, 'check');
      await activateController(access, managers, null);
    });
  await withLease(ws, activate, LEASE);
}

/** Adds this directory's keys and the configuration to the secrets, and encrypts them with the managers' key. */
async function encryptFor(
  ws: Workspace,
  access: SwarmAccess,
  manager: MachineRecord,
  { secrets, config }: { readonly secrets: ControllerSecrets; readonly config: string },
): Promise<string> {
  const folder = `project/.belt/${ws.clusterName}`;
  const { [`${folder}/ca.crt.next`]: _certificate, [`${folder}/ca.key.next`]: _key, ...kept } = secrets.files;
  const files = {
    ...kept,
    ...clusterKeys(ws, access),
    [`${folder}/config.yml`]: Buffer.from(config).toString('base64'),
  };
  return encryptSecrets({ ...secrets, files }, await onManager(access, manager, 'key'));
}

/**
 * Whether the running controllers can load new secrets. Another version may not know how. A manager that missed them
 * must not become active later, which only a new revision prevents.
 */
export async function canReconfigure(ws: Workspace, installation: Installation): Promise<boolean> {
  if (installation.version !== buildVersion()) return false;
  const { voters, away } = await managersOf(ws);
  const health = await withSwarm(ws, ws.cluster(), (swarm) => healthRecord.read(swarm));
  return (
    away.length === 0 &&
    health.value?.revision === installation.revision &&
    voters.every(({ name, id }) => installation.managers[name] === id)
  );
}

/** Replaces only the secrets, and returns the managers once their controllers have loaded them. Requires the lease. */
export async function reconfigureController(ws: Workspace, { installation, secrets }: Installed): Promise<string[]> {
  const holders = await holdersOf(ws, installation);
  const names = holders.map(({ name }) => name);

  await withSwarmAccess(ws, async (access) => {
    const encrypted = await encryptFor(ws, access, holders[0] as MachineRecord, {
      secrets,
      config: installation.config,
    });
    // gzip's checksum rejects a truncated upload. A rerun compares with the first manager, so that one changes last.
    for (const machine of holders.toReversed()) await onManager(access, machine, 'configure', gzipSync(encrypted));
    await journalDecision(access.swarm, { action: 'controller update', on: names, why: 'new settings or keys' });
  });
  return names;
}

/** Uploads and verifies a new revision on every reachable manager before any of them switches to it. */
export async function deployController(
  ws: Workspace,
  program: Program,
  options: Pick<Installation, 'everyMs' | 'drainMs' | 'config'>,
  secrets: ControllerSecrets,
): Promise<string[]> {
  // The controller starts without machine records.
  if (ws.cluster().state.hasController !== true) await ws.choice.share?.();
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
      const encrypted = await encryptFor(ws, access, reached[0] as MachineRecord, { secrets, config: options.config });
      const archive = await packController(program, revision, encrypted);
      try {
        report({ note: 'uploading' });
        await onAll('stage', archive);
        report({ note: 'verifying' });
        await onAll('check');
      } catch (error) {
        await onAll('discard').catch((failure: unknown) =>
          ws.tell('left_behind', `Failed to remove the uploaded controller: ${asBeltError(failure).message}`),
        );
        throw error;
      }
      report({ note: 'starting' });
      const version = buildVersion();
      const { heals } = setupIn(secrets, options);
      await revokeFormerControllers(access.swarm, voters);
      const [installation, health] = await Promise.all([
        readInstallation(access.swarm),
        healthRecord.value(access.swarm),
      ]);
      await healthRecord.merge(
        access.swarm,
        (before) => ({ version: 1, revision, heals, succeededAt: null, duties: before?.duties ?? {} }),
        access.signal,
      );
      await installationRecord.update(access.swarm, () => ({ ...options, revision, version, managers }));
      await store.change((state) => {
        state.hasController = true;
      });
      await applyRules(ws, store, planned);
      report({ note: 'waiting for it to become active' });
      await activateController(access, reached, installation && { installation, health });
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
