/** Runs a group's packages, files and scripts on its machines, and records which machines have them. */
import { hash } from 'node:crypto';

import type { SetupFailure } from '../../bootstrap/group-setup.ts';
import { durationMs } from '../../input/duration.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Report } from '../../machines/progress.ts';
import { groupDrivers, imageOn, sizesOn } from '../../planning/groups/providers.ts';
import { setupIdentity, setupOf } from '../../planning/groups/setup-specification.ts';
import { PLAIN_MARK, SETUP_FAILED, setupLookup, setupsOf } from '../../planning/groups/setup-state.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { type DeclaredGroup, groupsByMachine } from '../../planning/lifecycle/node-spec.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { connectAfterFirstBoot, hasFirstBoot } from '../../swarm/client/first-boot.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { GroupState, type StoredGroups } from '../declaration/group-state.ts';

const TIMEOUT = '15m';

/** The hash of a machine specification, in a form that every cloud accepts as a tag value. */
export function markOf(entry: GroupEntry, driver: string, size: string): string {
  const machine = [driver, size, imageOn(entry, driver) ?? null, entry.spot];
  const setup = setupOf(entry);
  // Existing machines are tagged with this hash, so an absent setup must not change it.
  const parts = setup === null ? machine : [...machine, setupIdentity(setup)];
  const mark = hash('sha256', JSON.stringify(parts)).slice(0, 12);
  return entry.role === 'none' ? PLAIN_MARK + mark : mark;
}

const createdMs = ({ createdAt }: Machine): number | null => (createdAt === null ? null : Date.parse(createdAt));

export interface DueSetup {
  readonly machine: Machine;
  readonly group: DeclaredGroup;
}

/** The machines whose group has a setup that they lack. */
export function dueSetups({ groups, history }: StoredGroups, machines: readonly Machine[]): DueSetup[] {
  const owners = groupsByMachine(groups);
  const markOfSetup = setupLookup(history);
  return machines.flatMap((machine) => {
    const group = owners.get(machine.name);
    const isDone = (markOfSetup(machine.name, createdMs(machine)) ?? SETUP_FAILED) !== SETUP_FAILED;
    return group === undefined || setupOf(group.entry) === null || isDone ? [] : { machine, group };
  });
}

/** Logs in even if the group has no setup, which pins the machine's host key. */
export async function setUpMachine(
  ws: WorkspaceView,
  access: SwarmAccess,
  {
    machine,
    group: { name, entry },
  }: { readonly machine: Machine; readonly group: { readonly name: string; readonly entry: Partial<GroupEntry> } },
  report: Report,
): Promise<SetupFailure | null> {
  const setup = setupOf(entry);
  const { connections, signal, engineOf } = access;
  // A machine without a role has no bootstrap that would follow its first boot.
  await using connection =
    entry.role === 'none' && hasFirstBoot(access, machine)
      ? await connectAfterFirstBoot(access, machine, { report })
      : await connections.connect(machine, signal);
  if (setup === null) return null;

  if (machine.driver === 'local' && setup.packages.length > 0)
    ws.tell('group_setup', `Skipping the packages of ${name}, because local machines share this computer`);
  const request = {
    group: name,
    setup,
    timeoutMs: durationMs(entry.setup_timeout ?? TIMEOUT),
    proxy: engineOf(machine).proxy,
    onStep: (title: string) => report({ note: `${machine.name}: ${title}` }),
  };
  const { runSetup } = await import('../../bootstrap/group-setup.ts');
  return await runSetup(connection, machine, request, signal);
}

export function showSetupOutput(ws: WorkspaceView, name: string, { error, output }: SetupFailure): void {
  const lines = output.map((line) => `\n  | ${line}`).join('');
  if (lines !== '')
    ws.tell('group_setup', `The setup of ${name} printed:${lines}\nFor the whole log, run: ${error.next}`);
}

/** Like {@link setUpMachine}, but shows the output of a failure, and throws it. */
export async function requireSetup(
  ws: WorkspaceView,
  access: SwarmAccess,
  due: DueSetup,
  report: Report,
): Promise<void> {
  const failure = await setUpMachine(ws, access, due, report);
  if (failure === null) return;

  showSetupOutput(ws, due.machine.name, failure);
  throw failure.error;
}

/** `done` are those of `machines` that were just set up. */
export async function recordSetups(
  ws: WorkspaceView,
  swarm: Swarm,
  machines: readonly Machine[],
  done: readonly DueSetup[],
): Promise<void> {
  if (done.length === 0) return;

  const settings = await ws.settings();
  const marks = done.map(({ machine: { name }, group: { entry } }) => {
    const [driver = settings.driver] = groupDrivers(entry, settings.driver);
    return [name, markOf(entry, driver, sizesOn(entry, driver)[0] ?? '')];
  });

  const state = await GroupState.read(swarm);
  const { history } = state.current;
  const markOfSetup = setupLookup(history);
  const members = machines.map((machine) => {
    const createdAt = createdMs(machine);
    return [machine.name, { name: machine.name, createdAt, setup: markOfSetup(machine.name, createdAt) }] as const;
  });
  state.update({ history: { ...history, setups: setupsOf({ members: new Map(members) }, Object.fromEntries(marks)) } });
  await state.write(swarm);
}
