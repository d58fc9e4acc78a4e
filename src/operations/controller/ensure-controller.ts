/** The controller as other features use it: schedules and notifications require one, and backups restore it. */
import { healthRecord, readInstallation } from '../../swarm/controller/record.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { collectSecrets } from './collect-secrets.ts';
import { ownSetup } from './controller-secret.ts';
import { finishInstallation, readInstalled } from './deploy-controller.ts';
import { CLUSTER_KEYS, installController, listCredentials, updateController } from './install-controller.ts';
import { type ControllerSetup, describeSetup, parseSetup, type SecretChange, setupIn } from './setup.ts';

export interface ControllerNeed {
  /** Completes "Install the controller on mg0 to", such as "run scheduled backups". */
  readonly purpose: string;
  readonly secrets?: readonly SecretChange[] | undefined;
  /** The operator has already agreed to what goes onto the managers. */
  readonly confirmed?: boolean | undefined;
}

/**
 * Installs a controller without healing or cloud credentials, or gives the installed one this version and the secrets.
 * Asks before a key goes onto the managers, and throws `protected` if declined.
 */
export async function ensureController(ws: Workspace, need: ControllerNeed): Promise<void> {
  const { purpose, secrets = [], confirmed = false } = need;
  const installation = await withSwarm(ws, ws.cluster(), readInstallation);
  if (installation === null) {
    const onlyRemoves = secrets.length > 0 && secrets.every(({ value }) => value === null);
    if (!onlyRemoves) await installController(ws, { ...need, heals: false });
    return;
  }

  await finishInstallation(ws, installation);
  const stored = secrets.length === 0 ? [] : ((await readControllerSetup(ws))?.secrets ?? []);
  const changes = secrets.filter(
    ({ name, value }) => value !== (stored.find((one) => one.name === name)?.value ?? null),
  );
  // A controller without this record is from a release that has no duties.
  const health = await withSwarm(ws, ws.cluster(), (swarm) => healthRecord.read(swarm));
  if (changes.length === 0 && health.value?.revision === installation.revision) return;
  const added = confirmed ? [] : changes.flatMap(({ value, label }) => (value === null ? [] : [label]));
  if (added.length > 0) listCredentials(ws, [...new Set(added)]);
  endDryRun(ws, stepOn('update', Object.keys(installation.managers), `update the controller to ${purpose}`));
  if (added.length > 0)
    await ws.ask({ code: 'controller', message: `Store this on the managers to ${purpose}?`, default: false });
  await updateController(ws, changes);
}

/** Returns null if the cluster has no controller. The setup contains secrets. */
export async function readControllerSetup(ws: Workspace): Promise<ControllerSetup | null> {
  const own = ownSetup(ws);
  if (own !== null) return own;
  const installed = await readInstalled(ws);
  return installed && setupIn(installed.secrets, installed.installation);
}

/** What {@link restoreController} would store on the managers, one phrase each, without values. */
export async function controllerCredentials(ws: Workspace, stored: unknown): Promise<string[]> {
  const setup = parseSetup(stored);
  const { listed } = await collectSecrets(ws, { heals: setup.heals, env: [], hook: null });
  return [...new Set([CLUSTER_KEYS, ...listed, ...describeSetup(setup)])];
}

/** Installs the controller from a backup's setup without asking, and returns the managers that run it. */
export function restoreController(
  ws: Workspace,
  stored: unknown,
  secrets: readonly SecretChange[] = [],
): Promise<string[]> {
  const base = parseSetup(stored);
  return installController(ws, { base, secrets, heals: base.heals, confirmed: true });
}
