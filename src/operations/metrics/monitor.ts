/** `belt monitor`: deploys and removes the monitoring stack. */
import { randomBytes } from 'node:crypto';
import path from 'node:path';

import { asBeltError, BeltError, cmd } from '../../errors.ts';
import { templateFolder } from '../../files/template.ts';
import { alertmanagerConfig } from '../../planning/metrics/alertmanager.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import {
  createMonitorSecret,
  listMonitorSecrets,
  MONITOR_STACK,
  type MonitorSecret,
  pruneMonitorSecrets,
  type SecretRole,
} from '../../swarm/metrics/monitor-secrets.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireEngines } from '../engines/require-engines.ts';
import type { DeployOptions } from '../stacks/deploy-options.ts';
import { deployStack } from '../stacks/deploy-stack.ts';
import { removeStack } from '../stacks/manage-stacks.ts';
import type { Deployment } from '../stacks/run-release.ts';
import { FACTS, validCredentials } from './exporter-certificate.ts';
import { storeExporterImage } from './exporter-image.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';

export interface MonitorOptions extends Pick<DeployOptions, 'timeoutMs' | 'healthyMs' | 'onPlan'> {
  /** Compose files to use in place of the built-in project. */
  readonly files: readonly string[];
  /** A new Alertmanager configuration. Null keeps the deployed one. */
  readonly alertmanager: string | null;
}

/** Marks the default Alertmanager configuration, which notifies nobody. */
const NO_RECEIVER = 'belt.no-receiver';

/** Creates what the stack needs, and deploys it. Throws as `belt stack deploy` does. */
export function deployMonitor(
  whole: Workspace,
  { files, alertmanager, ...options }: MonitorOptions,
): Promise<Deployment> {
  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const [{ nodes }, existing] = await Promise.all([swarm.cluster('cluster.nodes', {}), listMonitorSecrets(swarm)]);
    await refuseForeignStack(swarm, existing);
    const arch = await managerArchitecture(swarm);
    endDryRun(ws, stepOn('deploy', [MONITOR_STACK], 'create or update the monitoring stack and its secrets'));
    try {
      const secrets = await prepareSecrets(ws, swarm, existing, alertmanager);
      const env = {
        ...ws.ports.env,
        ...Object.fromEntries(secrets.map(({ role, name }) => [`MONITOR_SECRET_${role.toUpperCase()}`, name])),
        ...placementOf(nodes),
        MONITOR_EXPORTER_IMAGE: await storeExporterImage(ws, swarm, arch),
      };
      const builtIn = path.join(templateFolder(), 'stacks', MONITOR_STACK, 'compose.yaml');
      const deployment = await deployStack(
        ws.with({}, { env }),
        { name: MONITOR_STACK, files: files.length > 0 ? files : [builtIn], envFiles: [], profiles: [] },
        { ...options, build: false, isBuiltIn: true, rollback: true },
      );
      if (secrets.some(({ facts }) => facts[NO_RECEIVER] !== undefined))
        ws.tell(
          'stack_warning',
          'Alerts are not sent anywhere. Rerun this command with --webhook or --alertmanager-config.',
        );
      return deployment;
    } finally {
      // After a rollback this removes a rejected configuration, so that the next run keeps the one that works.
      if (!ws.signal.aborted)
        await pruneMonitorSecrets(swarm).catch((error: unknown) =>
          ws.tell(
            'left_behind',
            `Failed to remove unused secrets of the monitoring stack: ${asBeltError(error).message}`,
          ),
        );
    }
  });
}

/** Removes the stack and its secrets, and revokes the exporter's certificate. Null if there is no such stack. */
export function removeMonitor(whole: Workspace): ReturnType<typeof removeStack> {
  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const secrets = await listMonitorSecrets(swarm);
    await refuseForeignStack(swarm, secrets);
    const removed = await removeStack(ws, MONITOR_STACK);
    await propose(
      ws,
      stepOn(
        'prune',
        secrets.map(({ name }) => name),
        'remove the secrets of the monitoring stack',
      ),
    );
    for (const which of secrets.flatMap(({ facts }) => facts[FACTS.serial] ?? []))
      await swarm.cluster('certs.revoke', { which });
    await pruneMonitorSecrets(swarm);
    return removed;
  });
}

/** A deployment would remove the services of the user's own stack with the same name. */
async function refuseForeignStack(swarm: Swarm, secrets: readonly MonitorSecret[]): Promise<void> {
  if (secrets.length > 0 || (await readLiveServices(swarm, MONITOR_STACK)).length === 0) return;
  throw new BeltError('refused', `Stack ${MONITOR_STACK} exists, and was not deployed by belt monitor`, {
    hint: {
      commands: [cmd`belt stack ps ${MONITOR_STACK}`],
      text: 'Remove that stack, or deploy it under another name.',
    },
  });
}

async function managerArchitecture(swarm: Swarm): Promise<string> {
  const { leader, reachable } = await swarm.survey();
  const manager = leader ?? reachable[0] ?? '';
  return (await swarm.node(manager, 'node.facts', {})).arch;
}

/** Nothing is rescheduled without quorum, so alerts about managers must come from a worker where that is possible. */
function placementOf(nodes: readonly NodeRow[]): Record<string, string> {
  const workers = nodes.filter(({ role, availability }) => role === 'worker' && availability === 'active');
  return workers.length >= 2 ? { MONITOR_PLACEMENT: 'node.role==worker' } : {};
}

async function prepareSecrets(
  ws: Workspace,
  swarm: Swarm,
  existing: readonly MonitorSecret[],
  alertmanager: string | null,
): Promise<MonitorSecret[]> {
  const current = (role: SecretRole): MonitorSecret | undefined => existing.findLast((secret) => secret.role === role);
  const random = async (role: SecretRole): Promise<MonitorSecret> =>
    current(role) ?? createMonitorSecret(swarm, role, randomBytes(24).toString('base64url'));
  const configured = async (): Promise<MonitorSecret> => {
    if (alertmanager !== null) return createMonitorSecret(swarm, 'alertmanager', alertmanager);
    const facts = { [NO_RECEIVER]: 'true' };
    return current('alertmanager') ?? createMonitorSecret(swarm, 'alertmanager', alertmanagerConfig(null), facts);
  };
  return [
    await validCredentials(ws, swarm, current('credentials')),
    await random('token'),
    await random('grafana_password'),
    await configured(),
  ];
}
