/** The monitoring stack's Docker secrets. They live only in the swarm, so every operator deploys with the same ones. */
import { randomBytes } from 'node:crypto';
import * as v from 'valibot';

import { updateService } from '../services/service-update.ts';
import { removeUnlessInUse } from '../stacks/objects.ts';
import { type EngineApi, readList } from '../stacks/read-stack.ts';
import { filtered } from '../../planning/docker/objects.ts';

export const MONITOR_STACK = 'monitoring';
export type SecretRole = 'credentials' | 'token' | 'alertmanager' | 'grafana_password';

const ROLE_LABEL = 'belt.monitor';

const Listed = v.object({
  ID: v.string(),
  CreatedAt: v.string(),
  Spec: v.object({ Name: v.string(), Labels: v.record(v.string(), v.string()) }),
});

export interface MonitorSecret {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  /** What belt must know about the content, which Docker never returns. */
  readonly facts: Readonly<Record<string, string>>;
}

/** Oldest first. */
export async function listMonitorSecrets(swarm: EngineApi): Promise<MonitorSecret[]> {
  const listed = await readList(swarm, filtered('/secrets', { label: [ROLE_LABEL] }), Listed);
  // Any stack can set the label, but a deploy token cannot use the name.
  return listed
    .filter(({ Spec }) => Spec.Name.startsWith(`belt-monitor-${Spec.Labels[ROLE_LABEL]}-`))
    .toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt))
    .map(({ ID, Spec: { Name, Labels } }) => ({ id: ID, name: Name, role: Labels[ROLE_LABEL] ?? '', facts: Labels }));
}

export async function createMonitorSecret(
  swarm: EngineApi,
  role: SecretRole,
  content: string,
  facts: MonitorSecret['facts'] = {},
): Promise<MonitorSecret> {
  const name = `belt-monitor-${role}-${randomBytes(4).toString('hex')}`;
  const body = { Name: name, Labels: { ...facts, [ROLE_LABEL]: role }, Data: Buffer.from(content).toString('base64') };
  const created = await swarm.engine({ method: 'POST', path: '/secrets/create', body });
  return { id: v.parse(v.object({ ID: v.string() }), created).ID, name, role, facts };
}

/** Removes the secrets that no service uses. */
export async function pruneMonitorSecrets(swarm: EngineApi): Promise<void> {
  for (const { id } of await listMonitorSecrets(swarm)) await removeUnlessInUse(swarm, `/secrets/${id}`);
}

const WithSecrets = v.looseObject({
  Image: v.string(),
  Secrets: v.array(v.looseObject({ SecretID: v.string(), SecretName: v.string() })),
});

/** Restarts the exporter with these credentials, unless it has them. False if there is no exporter. */
export function useCredentials(swarm: EngineApi, { id, name }: MonitorSecret): Promise<boolean> {
  return updateService(swarm, `${MONITOR_STACK}_exporter`, (spec) => {
    const container = v.safeParse(WithSecrets, spec.TaskTemplate['ContainerSpec']);
    if (!container.success || container.output.Secrets.some(({ SecretID }) => SecretID === id)) return null;
    const Secrets = container.output.Secrets.map((secret) =>
      secret.SecretName.startsWith('belt-monitor-credentials-')
        ? { ...secret, SecretID: id, SecretName: name }
        : secret,
    );
    return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...container.output, Secrets } } };
  });
}
