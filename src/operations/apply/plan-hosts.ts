/** The part of a plan that concerns existing hosts: which were recreated, and where the cluster's key is authorized. */
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { Machine } from '../../machines/machine.ts';
import { ownersOf } from '../../planning/groups/group.ts';
import type { ObservedState } from '../../planning/groups/observed-state.ts';
import { driverIn, HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import type { Step } from '../../planning/steps/step.ts';
import { clusterExists } from '../../state/cluster.ts';
import { stepOn } from '../../workspace/propose.ts';
import type { GroupContext } from '../groups/context.ts';
import { type Observation, observe } from '../groups/observe.ts';
import { findRecreatedHosts } from '../hosts/declared-hosts.ts';

/** The `subject` of the step that names the hosts on which belt may use the operator's own login. */
const SSH_KEY = 'ssh-key';

/** Observes the cluster for an operator's plan. The machine that was at a recreated host's address counts as gone. */
export async function observeWithHosts(base: GroupContext): Promise<{ ctx: GroupContext; observation: Observation }> {
  const observation = await observe(base);
  const owners = ownersOf(base.desired.groups);
  const isSuspect = ({ name }: Machine): boolean => {
    const member = observation.observed.members.get(name);
    return owners.has(name) && member?.machine === 'there' && member.node !== null && !isAgentReady(member.node);
  };
  const suspects = observation.machines.filter(isSuspect);
  const recreated = suspects.length === 0 ? [] : await findRecreatedHosts(base.ws, suspects);
  if (recreated.length === 0) return { ctx: base, observation };

  const ctx = { ...base, recreated };
  return { ctx, observation: await observe(ctx) };
}

/** The hosts that `steps` log in to for the first time. */
function newHosts({ ws, desired, offers }: GroupContext, steps: readonly Step[], after: ObservedState): string[] {
  const owners = ownersOf(desired.groups);
  const isHost = (name: string): boolean => {
    const recorded = clusterExists(ws.home, ws.clusterName) ? ws.cluster().state.machines[name]?.driver : undefined;
    const offered = offers.get(owners.get(name)?.name ?? '')?.[0]?.driver;
    return (driverIn(after.members.get(name)?.place ?? '') ?? recorded ?? offered) === HOSTS_DRIVER;
  };
  const entering = steps.filter((step) => ['create', 'setup', 'init', 'join'].includes(step.do));
  return [...new Set(entering.flatMap(({ on }) => on))].filter(isHost);
}

/** The steps that precede all others. They run when a host is first contacted. */
export function hostSteps(ctx: GroupContext, steps: readonly Step[], after: ObservedState): Step[] {
  const trusted = (ctx.recreated ?? []).flatMap(({ machine, hostKey }) =>
    stepOn('setup', [machine.name], `${machine.id} was recreated: trust its new SSH host key ${hostKey.fingerprint}`),
  );
  const why = "authorize the cluster's SSH key with your own login, if necessary";
  const authorized = stepOn('setup', newHosts(ctx, steps, after), why).map((step) => ({ ...step, subject: SSH_KEY }));
  return [...trusted, ...authorized];
}

export const hostsToAuthorize = (steps: readonly Step[]): Set<string> =>
  new Set(steps.flatMap(({ on, subject }) => (subject === SSH_KEY ? on : [])));
