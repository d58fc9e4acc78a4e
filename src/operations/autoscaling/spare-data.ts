/** Keeps autoscaling away from data that only the nodes themselves can report. */
import { failureIn } from '../../errors.ts';
import { decideScaling, type ScalingDecision, type ScalingInput } from '../../planning/autoscaling/decide.ts';
import type { Service } from '../../planning/tasks/workload.ts';
import { whyNotDestroy } from '../../planning/volumes/rules.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { observeStack } from '../../swarm/stacks/read-stack.ts';
import { standaloneContainers } from '../../swarm/tasks/standalone-containers.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findAnonymous } from '../volumes/anonymous-data.ts';
import { type ClusterWorkload, inspectHosts } from '../volumes/inspect.ts';

/** After this many decisions, all nodes of a shrinking group are inspected together. */
const SINGLE_ROUNDS = 3;

/** Decides, inspects the nodes and services that the decision affects, and decides again until nothing new is found. */
export async function decideSparingData(
  ws: Workspace,
  swarm: Swarm,
  cluster: ClusterWorkload,
  input: ScalingInput,
): Promise<ScalingDecision> {
  const [kept, inspected] = [new Set<string>(), new Set<string>()];
  for (let round = 1; ; round += 1) {
    const [decision, known] = [decideScaling({ ...input, kept }), kept.size];
    const nodes = decision.resizes
      .flatMap(({ group, leaving }) => (round > SINGLE_ROUNDS && leaving.length > 0 ? group.names : leaving))
      .filter((name) => !inspected.has(name) && input.snapshot.hosts.has(name));
    if (nodes.length > 0) {
      for (const host of await inspectHosts(ws, swarm, cluster, nodes))
        if (host.data.source !== 'live' || whyNotDestroy(host, cluster.workload) !== null) kept.add(host.name);
      for (const { node } of await standaloneContainers(swarm, nodes, ws.signal)) kept.add(node);
      for (const name of nodes) inspected.add(name);
    }
    for (const { service } of [...decision.replicas, ...decision.moves]) {
      if (!inspected.has(service.id) && (await mayHaveData(swarm, service, cluster))) kept.add(service.id);
      inspected.add(service.id);
    }
    if (kept.size === known) return decision;
  }
}

/** An image's `VOLUME` does not show in the service's specification, and Swarm deletes it with the task. */
async function mayHaveData(swarm: Swarm, { id, disposable }: Service, { rows }: ClusterWorkload): Promise<boolean> {
  if (disposable) return false;
  const { services, tasks } = await observeStack(swarm, { id }, new Set());
  if (services[0] === undefined) return false;
  const found = await findAnonymous(swarm, services[0], { tasks, nodes: rows, sample: true }).catch(failureIn);
  return !Array.isArray(found) || found.length > 0;
}
