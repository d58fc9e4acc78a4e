/** Checks the autoscaling labels of a stack file, and gives each such service its initial replica count. Pure. */
import { autoscaleLabels, clamp, replicaPolicy } from '../autoscaling/labels.ts';
import { isCronjob } from '../docker/jobs.ts';
import { type Findings, mapValues, type StackFile } from './compose.ts';
import { dataUses, optsOut } from './pins.ts';

export const dataRefusal = (service: string, data: readonly string[]): string =>
  `Service ${service} cannot scale automatically, because it stores data on its node (${data.join(', ')}). Remove its belt.autoscale labels, or label it belt.data=disposable.`;

/** The labels may be written under `labels` or `deploy.labels`. Only the service gets them, so a change restarts no task. */
export function withAutoscaling(file: StackFile, { refusals }: Findings): StackFile {
  const uses = dataUses(file);
  const services = mapValues(file.services, (written, name) => {
    const lifted = autoscaleLabels(written.labels);
    const deploy = { ...written.deploy, labels: { ...lifted, ...written.deploy.labels } };
    const labels = Object.fromEntries(Object.entries(written.labels).filter(([key]) => !Object.hasOwn(lifted, key)));
    const [service, policy] = [{ ...written, labels, deploy }, replicaPolicy(deploy.labels)];
    if (typeof policy === 'string') refusals.push(`Service ${name} has invalid labels: ${policy}.`);
    if (policy === null || typeof policy === 'string') return service;
    const { mode = 'replicated', replicas = policy.min } = deploy;
    if (mode !== 'replicated' || isCronjob(deploy.labels))
      refusals.push(`Service ${name} has belt.autoscale labels, but a job or global service cannot scale.`);
    if (replicas !== 0 && clamp(replicas, policy) !== replicas)
      refusals.push(
        `Service ${name} has ${replicas} replicas, which is outside its belt.autoscale range of ${policy.min} to ${policy.max}.`,
      );
    const anonymous = optsOut(service)
      ? []
      : service.volumes.filter(({ type, source }) => type === 'volume' && !source);
    const data = [...(uses.find((use) => use.service === name)?.names ?? []), ...anonymous.map(({ target }) => target)];
    if (data.length > 0) refusals.push(dataRefusal(name, data));
    return { ...service, deploy: { ...deploy, replicas } };
  });
  return { ...file, services };
}
