/** The stage that upgrades engines older than the declared version, in place and as a rolling upgrade. Pure. */
import { isBeltError } from '../../errors.ts';
import { planRoll } from '../steps/roll.ts';
import type { Step } from '../steps/step.ts';
import { cmd, formatCommand } from '../../hint.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { Group } from './group.ts';
import { refusedMs } from './machines.ts';
import type { RoundPlanner } from './round-planner.ts';
import type { ObservedMember } from './observed-state.ts';
import { isAgentReady } from '../nodes/liveness.ts';

/** Upgrades one group at a time, in file order. First reactivates nodes that an interrupted run left drained. */
export function upgradeEngines(planner: RoundPlanner): void {
  const started = new Set(expandRanges(planner.history.renewing));
  for (const group of planner.groups) {
    const members = planner.of(group).filter(({ node }) => isAgentReady(node));
    const idle = members.filter(({ name, node }) => started.has(name) && node?.drained === true);
    planner.list.add('activate', namesOf(idle), 'left drained by an interrupted run');
    const old = members.filter(({ node }) => node?.targetEngine !== undefined);
    if (idle.length === 0 && old.length > 0 && !isRefused(planner, group, old)) {
      planner.list.steps.push(...planEngineUpgrade(planner, group, old));
      planner.engineUpgrades.push(...namesOf(old.filter(({ node }) => node?.drained === false)));
    }
    if (planner.list.steps.length > 0) return;
  }
}

const namesOf = (members: readonly ObservedMember[]): string[] => members.map(({ name }) => name);

/** Returns the key of an engine version in `History.refusals`. */
export const engineKey = (version: string | null | undefined): string => `engine ${version}`;

/** Whether the engine version was recently unavailable. If so, reports that. */
function isRefused(planner: RoundPlanner, group: Group, old: readonly ObservedMember[]): boolean {
  const key = engineKey(old[0]?.node?.targetEngine);
  const forMs = refusedMs(planner, group, key);
  const why = planner.history.refusals[`${group.name} ${key}`]?.why;
  if (forMs > 0) planner.wait(group.name, `engine upgrade skipped: ${why}`, planner.rules.attended ? null : forMs);
  return forMs > 0;
}

/** Plans the upgrade. Reports a wait and plans nothing if a manager is unreachable or cannot be spared. */
function planEngineUpgrade(planner: RoundPlanner, group: Group, old: readonly ObservedMember[]): readonly Step[] {
  const { fleet, rules } = planner;
  if (fleet === null) return [];
  try {
    return planRoll(
      { ...fleet, mayEvict: rules.allowDataLoss === true },
      {
        names: namesOf(old),
        idle: [],
        act: 'upgrade',
        why: `to Docker Engine ${old[0]?.node?.targetEngine}`,
        parallel: group.update.parallel,
        drains: true,
        force: rules.force,
        standIns: [],
        ...planner.observed.roll,
        demoteFirst: [],
        absent: [],
      },
    );
  } catch (error) {
    if (!isBeltError(error)) throw error;
    const isPermanent = error.code === 'refused';
    const version = old[0]?.node?.targetEngine ?? '';
    const upgrade = cmd`belt swarm upgrade --engine ${version} --allow-quorum-loss ${compressNames(namesOf(old))}`;
    planner.wait(group.name, error.message, isPermanent ? null : 10_000, isPermanent ? formatCommand(upgrade) : null);
    return [];
  }
}
