/**
 * Lets belt choose when each node replaces its task of a global service with a host port. With `start-first`, every new
 * task waits for the port of the old one. Docker stops a node's outdated task when that node's object is updated. Pure.
 */
import * as v from 'valibot';

import { hasEnded, isWanted } from '../docker/health.ts';
import { type ApiSpec, modeOf } from '../docker/objects.ts';
import { type LiveSpec, type LiveTask, taskTemplateOf } from './live.ts';

/** Marks an unfinished rollout, and stores the service's own `UpdateConfig`. */
const ROLLOUT_LABEL = 'belt.rollout';

export const isHeldBack = ({ Labels }: ApiSpec): boolean => ROLLOUT_LABEL in Labels;

export function heldBack<S extends ApiSpec>(spec: S): S {
  if (isHeldBack(spec)) return spec;
  return {
    ...spec,
    Labels: { ...spec.Labels, [ROLLOUT_LABEL]: JSON.stringify(spec['UpdateConfig'] ?? null) },
    UpdateConfig: { Parallelism: 0, Order: 'start-first', FailureAction: 'continue' },
  };
}

const Stored = v.fallback(v.nullable(v.pipe(v.string(), v.parseJson(), v.nullable(v.looseObject({})))), null);

/** Undoes {@link heldBack}. */
export function withOwnUpdateConfig<S extends ApiSpec>(spec: S): S {
  const { [ROLLOUT_LABEL]: stored, ...Labels } = spec.Labels;
  return stored === undefined ? spec : { ...spec, Labels, UpdateConfig: v.parse(Stored, stored) ?? undefined };
}

/** The TCP ports that the service publishes on its own nodes. */
export function hostPortsOf(spec: ApiSpec): number[] {
  const { Ports } = (spec['EndpointSpec'] ?? {}) as { Ports?: Record<string, unknown>[] };
  return (Ports ?? []).flatMap(({ PublishMode, PublishedPort, Protocol = 'tcp' }) =>
    PublishMode === 'host' && Protocol === 'tcp' && PublishedPort ? Number(PublishedPort) : [],
  );
}

/** Why the tasks cannot be held back, or null if they can. */
export function whyNotHeld(live: LiveSpec, wanted: LiveSpec): string | null {
  if (modeOf(live) !== 'global') return 'Docker chooses the order of a replicated service (use mode: global)';
  return hostPortsOf(wanted).some((port) => hostPortsOf(live).includes(port)) ? null : 'its host ports change';
}

/** `held`: a new task waits beside the old one. `outdated`: Docker has not created the new task yet. */
export type NodeProgress = 'held' | 'outdated' | 'starting' | 'done';

/** By Docker's node ID. */
export function rolloutProgress(spec: LiveSpec, tasks: readonly LiveTask[]): Map<string, NodeProgress> {
  const template = taskTemplateOf(spec.TaskTemplate);
  const progressOf = ([task, ...others]: LiveTask[]): NodeProgress => {
    if (task === undefined || others.length > 0) return 'held';
    if (taskTemplateOf(task.Spec) !== template) return 'outdated';
    return task.Status.State === 'running' ? 'done' : 'starting';
  };
  const live = tasks.filter((task) => isWanted(task) && !hasEnded(task));
  return new Map([...Map.groupBy(live, ({ NodeID }) => NodeID)].map(([node, own]) => [node, progressOf(own)]));
}
