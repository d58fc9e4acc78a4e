/** `belt service restart`. */
import { BeltError, cmd } from '../../errors.ts';
import { isCronjob } from '../../planning/docker/jobs.ts';
import { isJob, modeOf } from '../../planning/docker/objects.ts';
import { DEFINITION_LABEL, type LiveService, type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { requiredUpdateMs } from '../../planning/stacks/required-waits.ts';
import { heldBack, isHeldBack } from '../../planning/stacks/rollout.ts';
import { orderWarning } from '../../planning/stacks/update-order.ts';
import { DeploymentWatch, type StackObservation } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { LiveNetwork } from '../../planning/stacks/immutable.ts';
import { hasKeepalive, withKeepalive } from '../../planning/stacks/keepalive.ts';
import { observeStack, readList } from '../../swarm/stacks/read-stack.ts';
import { toService } from '../../swarm/tasks/read-workload.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findAnonymous } from '../volumes/anonymous-data.ts';
import { awaitStack } from '../stacks/await-stack.ts';
import { loadRollouts } from '../declaration/kind-hooks.ts';
import { withinTimeout } from '../../workspace/deadline.ts';
import { findContainers } from '../engines/find-service.ts';
import { requireEngines } from '../engines/require-engines.ts';
import { unpinnedData } from './service-data.ts';

/** Replaces every task, and resolves with the service's name once they are healthy. Throws `refused` and `failed`. */
export function restartService(
  whole: Workspace,
  target: string,
  options: { readonly timeoutMs: number | undefined; readonly healthyMs: number },
): Promise<string> {
  requireEngines(whole);
  if (target.includes('.'))
    throw new BeltError('usage', 'Swarm cannot restart a single slot', {
      hint: cmd`belt service restart ${target.replace(/\..*/, '')}`,
    });
  return withinTimeout(whole, options, (unleased, deadline) =>
    withLeasedSwarm(unleased, async (ws, swarm) => {
      const { service } = await findContainers(swarm, target);
      const { ID: id, Spec } = service;
      const name = shortName(Spec);
      if (isJob(Spec) || isCronjob(Spec.Labels))
        throw new BeltError('refused', `Service ${Spec.Name} is a job, so it has no task to restart`, {
          hint: cmd`belt service run ${Spec.Name}`,
        });
      const before = await observeStack(swarm, { id }, new Set());
      await refuseDataLoss(ws, swarm, service, before);
      const warning = orderWarning(Spec);
      if (warning !== null) ws.tell('stack_warning', warning);
      const rollouts = await loadRollouts(ws);
      const rollout = (await rollouts.plan(ws, swarm, [[service, Spec]], before)).get(name);
      await propose(
        ws,
        stepOn('deploy', [Spec.Name], `replace every task${rollout === undefined ? '' : ` (${rollout.note})`}`),
      );
      if (rollout !== undefined) ws.tell('stack_note', `Service ${Spec.Name}: ${rollout.note}`);
      deadline.extend(requiredUpdateMs(service, Spec));
      const addsKeepalive = await lacksKeepalive(swarm, service);
      await updateService(swarm, id, (live) => {
        const spec = addsKeepalive ? withKeepalive(live as LiveSpec) : live;
        return {
          ...(rollout?.isHeld ? heldBack(spec) : spec),
          TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: (spec.TaskTemplate.ForceUpdate ?? 0) + 1 },
        };
      });
      if (rollout?.isHeld || isHeldBack(Spec))
        try {
          await rollouts.run(ws, swarm, id, { deadline, by: 'endBy' });
        } finally {
          await rollouts.repair(ws);
        }
      const expected = new Map([[name, Spec.Labels[DEFINITION_LABEL]]]);
      const watch = new DeploymentWatch(before, expected, {
        ...options,
        now: ws.ports.now(),
        changed: [name],
        mayLabel: [],
      });
      const { services, problems } = await awaitStack(ws, swarm, { id }, watch, {
        deadline: deadline.endBy,
        title: `restarting ${Spec.Name}`,
      });
      const isUndone = (services[0]?.Spec.TaskTemplate.ForceUpdate ?? 0) === (Spec.TaskTemplate.ForceUpdate ?? 0);
      if (problems.length === 0 && !isUndone) return Spec.Name;
      throw new BeltError(
        'failed',
        `Failed to restart service ${Spec.Name}:\n  ${problems.join('\n  ') || 'Docker rolled the restart back'}`,
        {
          hint: cmd`belt service logs ${Spec.Name}`,
        },
      );
    }),
  );
}

/** Whether an earlier release of belt deployed the service, and it uses only overlay networks. */
async function lacksKeepalive(swarm: Swarm, { Spec }: LiveService): Promise<boolean> {
  if (hasKeepalive(Spec) || !(DEFINITION_LABEL in Spec.Labels)) return false;
  const overlays = (await readList(swarm, '/networks', LiveNetwork)).filter(({ Driver }) => Driver === 'overlay');
  return (Spec.TaskTemplate.Networks ?? []).every(({ Target }) => overlays.some(({ Id }) => Id === Target));
}

/** Unlike `docker restart`, Swarm creates new containers, possibly on other nodes. */
async function refuseDataLoss(
  ws: Workspace,
  swarm: Swarm,
  service: LiveService,
  { tasks }: StackObservation,
): Promise<void> {
  const { Spec } = service;
  const unpinned = await unpinnedData(swarm, service);
  if (ws.choice.allowDataLoss || toService(service).disposable) return;
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const anonymous = await findAnonymous(swarm, service, { tasks, nodes, sample: true });
  const reasons = [
    ...anonymous.map(({ target }) => `its anonymous volume at ${target} would be deleted`),
    ...(modeOf(Spec) === 'global' ? [] : unpinned).map((name) => `it could start on a node without ${name}`),
  ];
  if (reasons.length > 0)
    throw new BeltError('refused', `Cannot restart service ${Spec.Name}: ${reasons.join(', and ')}`, {
      hint: {
        commands: [cmd`belt volume ls`],
        text: 'A change that belt deploy applies keeps the data. To restart without it, pass --allow-data-loss.',
      },
    });
}
