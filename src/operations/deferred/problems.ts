/** Describes the work that waits for an unavailable region. Pure. */
import { cmd, type Command } from '../../hint.ts';
import { lostMachines, lostNaming, pendingFirewalls } from '../../planning/machines/deferred.ts';
import { nameOfDown } from '../../planning/machines/fleet.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { relocateFlags } from '../../planning/recovery/relocate-regions.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { compressNames } from '../../range/compress.ts';
import type { DeferredEntry, LostMachine } from '../../state/deferred-entry.ts';

const FINISH = cmd`belt network apply`;

const hasUnrestoredData = ({ replacement }: LostMachine): boolean => (replacement?.volumes.length ?? 0) > 0;

export function deferredProblems(entries: readonly DeferredEntry[]): Problem[] {
  const lost = lostMachines(entries);
  const inState = (...states: readonly LostMachine['state'][]): LostMachine[] =>
    lost.filter(({ state }) => states.includes(state));
  const nameOf = lostNaming(lost);
  const describe = (some: readonly LostMachine[]): string =>
    listSome(some.map((one) => `${nameOf(one)} (${one.machine.datacenter}, ${one.machine.id})`));
  const removeCommand = (some: readonly LostMachine[]): Command =>
    cmd`belt rm ${compressNames(some.map(nameOf))} --allow-data-loss`;
  const problems: Problem[] = [];

  const unfinished = lost.filter(({ replacement }) => replacement?.isDone === false);
  if (unfinished.length > 0) {
    const rules = [...new Set(unfinished.flatMap(({ replacement }) => replacement?.rules ?? []))];
    const message = `The relocation of ${compressNames(unfinished.map(({ machine }) => machine.name))} has not finished`;
    problems.push(warning('deferred/relocation', message, cmd`belt swarm replace ${relocateFlags(rules)}`));
  }

  const running = inState('lost', 'stopped');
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

  const kept = inState('dormant', 'off');
  const unrestored = kept.filter(hasUnrestoredData);
  if (unrestored.length > 0) {
    const volumes = listSome(unrestored.flatMap(({ replacement }) => replacement?.volumes ?? []));
    const message = `Lost machines are off, and may have the only copy of ${volumes}. Start them in your cloud's console to copy the files: ${describe(unrestored)}`;
    problems.push(warning('deferred/disks', message, cmd`belt volume ls --all`));
  } else if (kept.length > 0) {
    const message = `Lost machines are off and still billed. Their disks have the cluster's keys, and may have newer data than the backup: ${describe(kept)}`;
    problems.push({ ...warning('deferred/disks', message, removeCommand(kept)), severity: 'notice' });
  }
  return problems;
}
