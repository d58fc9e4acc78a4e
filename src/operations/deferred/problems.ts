/** Describes the work that waits for an unavailable region. Pure. */
import { cmd, type Command } from '../../hint.ts';
import {
  deferredKey,
  hasUnrestoredData,
  lostMachines,
  describeMark,
  lostNaming,
  pendingFirewalls,
  pendingMarks,
} from '../../planning/machines/deferred.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { FencePlan } from '../../planning/lifecycle/fence.ts';
import { nameOfDown } from '../../planning/machines/fleet.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { relocateFlags } from '../../planning/recovery/relocate-regions.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { compressNames } from '../../range/compress.ts';
import type { DeferredEntry, FencedNode, LostMachine } from '../../state/deferred-entry.ts';

const FINISH = cmd`belt network apply`;

/** The services that lost machines are running now, by `deferredKey()`. Null if a machine's Docker does not answer. */
export type RunningServices = ReadonlyMap<string, readonly string[] | null>;

/** Whether the machine has answered, and has not shown that it runs no task. */
export function mayRunTasks(services: RunningServices, entry: LostMachine): boolean {
  const own = services.get(deferredKey(entry));
  return own === null || (own !== undefined && own.length > 0);
}

export interface LostActivity {
  readonly services: RunningServices;
  /** The keys of the machines that were off, and that their cloud lists as running. */
  readonly restarted: ReadonlySet<string>;
}

export const NO_ACTIVITY: LostActivity = { services: new Map(), restarted: new Set() };

const resumeCommand = (some: readonly LostMachine[]): Command =>
  cmd`belt swarm replace ${relocateFlags([...new Set(some.flatMap(({ replacement }) => replacement?.rules ?? []))])}`;

/** Until its data is restored, the relocation takes it from this machine. Afterwards there are two writers. */
function returnedProblem(entry: LostMachine, name: string, services: readonly string[] | null): Problem {
  const fact =
    services === null
      ? `Lost machine ${name} has returned, and may run its old tasks outside the swarm. Its Docker does not respond`
      : `Lost machine ${name} has returned, and runs ${listSome([...services])} outside the swarm`;
  const problem = hasUnrestoredData(entry)
    ? { message: `${fact}. The relocation stops it, and copies its data`, commands: [resumeCommand([entry])] }
    : { message: `${fact}. What clients write there does not reach the cluster`, commands: [FINISH] };
  return { ...problem, id: `deferred/returned/${name}`, severity: 'critical', subject: { kind: 'machine', name } };
}

/** Its tasks may be running where belt cannot reach them. */
function restartedProblem(name: string): Problem {
  const message = `Lost machine ${name} has been powered on again, and may run its old tasks outside the swarm`;
  const subject = { kind: 'machine', name } as const;
  return { id: `deferred/returned/${name}`, severity: 'critical', subject, message, commands: [FINISH] };
}

export function deferredProblems(
  entries: readonly DeferredEntry[],
  { services, restarted }: LostActivity = NO_ACTIVITY,
): Problem[] {
  const lost = lostMachines(entries);
  const stateOf = (one: LostMachine): LostMachine['state'] =>
    restarted.has(deferredKey(one)) || mayRunTasks(services, one) ? 'lost' : one.state;
  const inState = (...states: readonly LostMachine['state'][]): LostMachine[] =>
    lost.filter((one) => states.includes(one.state === 'removing' ? one.state : stateOf(one)));
  const nameOf = lostNaming(lost);
  const describe = (some: readonly LostMachine[]): string =>
    listSome(some.map((one) => `${nameOf(one)} (${one.machine.datacenter}, ${one.machine.id})`));
  const removeCommand = (some: readonly LostMachine[]): Command =>
    cmd`belt rm ${compressNames(some.map(nameOf))} --allow-data-loss`;
  const problems: Problem[] = [];

  for (const entry of lost) {
    const own = services.get(deferredKey(entry)) ?? null;
    if (mayRunTasks(services, entry)) problems.push(returnedProblem(entry, nameOf(entry), own));
    else if (restarted.has(deferredKey(entry))) problems.push(restartedProblem(nameOf(entry)));
  }

  const unfinished = lost.filter(({ replacement }) => replacement?.isDone === false);
  if (unfinished.length > 0) {
    const message = `The relocation of ${compressNames([...new Set(unfinished.map(({ machine }) => machine.name))])} has not finished`;
    problems.push(warning('deferred/relocation', message, resumeCommand(unfinished)));
  }

  const running = inState('lost', 'stopped').filter((one) => stateOf(one) === 'lost' || !hasUnrestoredData(one));
  if (running.length > 0) {
    const risk = inState('lost').length > 0 ? ', so their tasks may be running' : '';
    const message = `Lost machines are not powered off yet${risk}: ${describe(running)}`;
    const commands = running.some(hasUnrestoredData) ? [FINISH] : [FINISH, removeCommand(running)];
    problems.push({ ...warning('deferred/power', message, FINISH), commands });
  }

  const removing = inState('removing');
  if (removing.length > 0)
    problems.push(warning('deferred/removal', `Removed machines are not destroyed yet: ${describe(removing)}`, FINISH));

  const firewalls = pendingFirewalls(entries).map(nameOfDown);
  if (firewalls.length > 0)
    problems.push(warning('deferred/firewall', `The firewall on ${firewalls.join(', ')} has missed an update`, FINISH));

  const marks = pendingMarks(entries).map(describeMark);
  if (marks.length > 0) {
    const message = `The last recovery is not marked in ${marks.join(' and ')} yet, so former managers could still change what is there`;
    problems.push(warning('deferred/mark', message, FINISH));
  }

  const kept = inState('dormant', 'off');
  const unrestored = inState('dormant', 'stopped', 'off').filter(hasUnrestoredData);
  if (unrestored.length > 0) {
    const volumes = listSome(unrestored.flatMap(({ replacement }) => replacement?.volumes ?? []));
    const message = `Lost machines may have the newest or only copy of ${volumes}: ${describe(unrestored)}. The relocation copies it from there`;
    problems.push(warning('deferred/disks', message, resumeCommand(unrestored)));
  } else if (kept.length > 0) {
    const message = `Lost machines are off and still billed. Their disks have the cluster's keys, and may have newer data than the backup, which belt backup restore --from-machine copies: ${describe(kept)}`;
    problems.push({ ...warning('deferred/disks', message, removeCommand(kept)), severity: 'notice' });
  }
  return problems;
}

function fenceProblem({ machine, state, superseded }: FencedNode, plan: FencePlan): Problem {
  const { name } = machine;
  const id = `deferred/fenced/${name}`;
  const subject = { kind: 'machine', name } as const;
  if (superseded.length === 0)
    return { ...warning(id, `${name} has a successor, and is not powered off yet`, FINISH), subject };

  const copy = `a superseded copy of ${listSome(superseded)}`;
  const remove = cmd`belt rm ${name} --allow-data-loss`;
  if (plan.powerOff.includes(machine)) {
    const message = `${name} is running outside the swarm with ${copy}. What clients write there does not reach the cluster`;
    return { id, subject, severity: 'critical', message, commands: [FINISH] };
  }
  if (usesOwnServers(machine.driver))
    return { ...warning(id, `${name} may be running with ${copy}. Shut it down, or reconnect it`, remove), subject };
  if (state === 'running' && !plan.off.includes(machine))
    return { ...warning(id, `${name} is not powered off yet, and may be running with ${copy}`, FINISH), subject };

  const message = `${name} stays off, because it has ${copy}, which may have writes that the restored one lacks. Start it to take it back, or remove it`;
  return { id, subject, severity: 'notice', message, commands: [cmd`belt start ${name}`, remove] };
}

/** `plan` is what the clouds' lists show of these nodes now. */
export const fenceProblems = (fenced: readonly FencedNode[], plan: FencePlan): Problem[] =>
  fenced.map((one) => fenceProblem(one, plan));
