/** Lists, pauses, resumes and unmanages the groups that were last applied. */
import { isDeepStrictEqual } from 'node:util';

import { BeltError, cmd } from '../../errors.ts';
import { resume } from '../../planning/groups/history.ts';
import { outdatedReason } from '../../planning/groups/regions.ts';
import { toGroup } from '../../planning/groups/group.ts';
import { type GroupEntry, namesOf } from '../../planning/groups/specification.ts';
import { rolledBack } from '../../config/cluster-file.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import { journalDecision, JOURNAL_MAX } from '../../swarm/records/journal.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { integerFlag } from '../../workspace/parse-number.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { readShownJournal, type ShownEntry } from '../../workspace/read-journal.ts';
import { GroupState, everDeclared, type StoredGroups } from '../declaration/group-state.ts';
import { type Edit, onDeclared } from '../declaration/declared.ts';
import { observe } from './observe.ts';
import { openAppliedContext } from './context.ts';
import { SETUP_KEYS } from '../../planning/groups/setup-specification.ts';
import { isPlain, plainHealth } from '../../planning/groups/setup-state.ts';
import { type ControllerStatus, readControllerStatus } from '../../swarm/controller/status.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { withSizes } from './group-sizes.ts';
import { readScaling } from '../../swarm/autoscaling/record.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';

export interface GroupRow {
  readonly group: string;
  readonly role: GroupEntry['role'];
  readonly wanted: number;
  /** Only for a group that scales itself. `problem` is why it cannot grow as required. */
  readonly autoscale?: { readonly min: number; readonly max: number; readonly problem: string | null };
  /** Nodes that are ready, or plain machines that are running and set up. */
  readonly ready: number;
  /** Machines with an outdated specification. */
  readonly old: number;
  readonly names: readonly string[];
  /** Why the group is paused, or null if it is not. */
  readonly paused: string | null;
  /** The controller on the managers, or null if it is not installed. */
  readonly controller: ControllerStatus | null;
}

export async function listGroups(ws: Workspace): Promise<GroupRow[]> {
  const ctx = await openAppliedContext(onDeclared(ws));
  const { observed } = await observe(ctx);
  const controller = await withSwarm(ctx.ws, ctx.ws.cluster(), readControllerStatus);
  const { problems } = await withSwarm(ctx.ws, ctx.ws.cluster(), readScaling);
  return (await withSizes(ctx, observed)).desired.groups.map((group) => {
    const members = group.names.flatMap((name) => observed.members.get(name) ?? []);
    return {
      group: group.name,
      role: group.role,
      wanted: group.count,
      ...(group.autoscale && {
        autoscale: {
          min: group.autoscale.min,
          max: group.autoscale.max,
          problem: problems[`group/${group.name}`] ?? null,
        },
      }),
      ready: members.filter((member) =>
        isPlain(group, member) ? plainHealth(group, member).state === 'healthy' : isAgentReady(member.node),
      ).length,
      old: members.filter((member) => outdatedReason(group, member) !== null).length,
      names: members.map(({ name }) => name),
      paused: ctx.groupState.current.history.paused[group.name]?.why ?? null,
      controller,
    };
  });
}

export interface ShownGroup extends GroupRow {
  /** Machines that were replaced automatically within the healing window. */
  readonly replaced: number;
  readonly specification: GroupEntry;
}

/** Throws `usage` for an unknown group. */
export async function showGroup(workspace: Workspace, name: string): Promise<ShownGroup> {
  const ws = onDeclared(workspace);
  const row = (await listGroups(ws)).find(({ group }) => group === name);
  const groupState = await withSwarm(ws, ws.cluster(), (swarm) => GroupState.read(swarm));
  const { groups, history } = groupState.current;
  const specification = groups[name];
  if (row === undefined || specification === undefined) throw groupNotFound([name]);
  const { windowMs } = toGroup(name, specification, { regions: [], mark: '', pricePerHour: null, unlabels: [] }).heal;
  const replaced = (history.heals[name] ?? []).filter((at) => groupState.now(ws.ports) - at < windowMs).length;
  return { ...row, replaced, specification };
}

/** The edit of the cluster file that reverts the group's last update. Throws `failed` if there was none. */
export async function rollBackGroup(workspace: Workspace, name: string): Promise<Edit> {
  const ws = onDeclared(workspace);
  const { groups, earlier } = await withSwarm(
    ws,
    ws.cluster(),
    async (swarm) => (await GroupState.read(swarm)).current,
  );
  const applied = groups[name];
  if (applied === undefined) throw groupNotFound([name]);
  const before = earlier[name];
  if (before === undefined)
    throw new BeltError('failed', `Group ${name} has no previous version to roll back to`, {
      hint: cmd`belt group history ${name}`,
    });
  // The project's files may have changed since, so the earlier text is written into the cluster file.
  const setupKeys = SETUP_KEYS.filter((key) => !isDeepStrictEqual(applied[key], before[key]));
  return (content) => rolledBack(content, name, before, setupKeys);
}

/** Stops all changes to the groups until they are resumed. */
export function pauseGroups(ws: Workspace, names: readonly string[], why: string): Promise<void> {
  return updateGroups(ws, names, { action: 'pause', why }, ({ history }, at) => {
    const paused = { ...history.paused, ...Object.fromEntries(names.map((name) => [name, { why, at }])) };
    return { history: { ...history, paused } };
  });
}

/** Resumes the groups, with a new healing budget. */
export function resumeGroups(ws: Workspace, names: readonly string[], why = 'requested by an operator'): Promise<void> {
  return updateGroups(ws, names, { action: 'resume', why }, (stored, now) => resumed(stored, names, now));
}

/** The history after the groups are resumed. Pure. */
export function resumed(stored: StoredGroups, names: readonly string[], now: number): Pick<StoredGroups, 'history'> {
  const groups = everDeclared(stored);
  const resumeOne = (before: StoredGroups['history'], name: string) =>
    resume(before, name, machineNames(name, groups[name]), now);
  return { history: names.reduce(resumeOne, stored.history) };
}

/** Stops managing the groups, and keeps their machines. */
export function unmanageGroups(ws: Workspace, names: readonly string[]): Promise<void> {
  const others = (groups: StoredGroups['groups']): StoredGroups['groups'] =>
    Object.fromEntries(Object.entries(groups).filter(([name]) => !names.includes(name)));
  return updateGroups(
    ws,
    names,
    { action: 'free', why: 'no longer managed; its machines are kept' },
    ({ groups, former }) => ({
      groups: others(groups),
      former: others(former),
    }),
  );
}

/** Every name that machines of the group may have. */
function machineNames(name: string, entry: GroupEntry | undefined): string[] {
  return entry === undefined ? [] : namesOf(name, entry);
}

/** Updates the group state and journals the change. Throws `usage` for an unknown group. */
async function updateGroups(
  ws: Workspace,
  names: readonly string[],
  { action, why }: { readonly action: string; readonly why: string },
  change: (stored: StoredGroups, now: number) => Partial<StoredGroups>,
): Promise<void> {
  await withLeasedSwarm(onDeclared(ws), async (_leased, swarm) => {
    const groupState = await GroupState.read(swarm);
    const groups = everDeclared(groupState.current);
    const unknown = names.filter((name) => !Object.hasOwn(groups, name));
    if (unknown.length > 0) throw groupNotFound(unknown);
    endDryRun(ws, stepOn('update', names, `${action === 'free' ? 'unmanage' : action} the group (${why})`));
    groupState.update(change(groupState.current, groupState.now(ws.ports)));
    await groupState.write(swarm);
    for (const name of names) await journalDecision(swarm, { action, on: machineNames(name, groups[name]), why });
  });
}

/** The journal entries about the group's machines, oldest first. */
export function groupHistory(workspace: Workspace, name: string, lines: number): Promise<ShownEntry[]> {
  const limit = integerFlag(lines, 'lines', 1000, 50);
  const ws = onDeclared(workspace);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const entry = (await GroupState.read(swarm)).current.groups[name];
    if (entry === undefined) throw groupNotFound([name]);
    const names = new Set(machineNames(name, entry));
    const journal = await readShownJournal(ws, swarm, JOURNAL_MAX);
    if (journal.failure !== null) throw journal.failure;

    const entries = journal.entries.flatMap((one) => {
      const subjects = namesIn(one.subject).filter((subject) => names.has(subject));
      return subjects.length === 0 ? [] : [{ ...one, subject: compressNames(subjects) }];
    });
    return entries.slice(0, limit).toReversed();
  });
}

function groupNotFound(names: readonly string[]): BeltError {
  return new BeltError('usage', `Group ${names.join(', ')} not found`, { hint: cmd`belt group ls` });
}

/** A subject may be truncated, or may not be a range. */
function namesIn(subject: string): string[] {
  try {
    return expandRanges([subject]);
  } catch {
    return [];
  }
}
