/** Checks the variables of a planned release against those that the stack runs with. */
import { hostname } from 'node:os';

import { BeltError, cmd } from '../../errors.ts';
import { currentRelease, named } from '../../planning/stacks/release-changes.ts';
import { changedValues, lostVariables } from '../../planning/variables/losses.ts';
import { type Answers, changedSince, editStore, hasValues, valuesOf } from '../../planning/variables/store.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readStore, writeStore } from '../../swarm/stacks/variables.ts';
import type { Origin } from '../../swarm-agent/protocol/releases.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { StackProject } from './load-project.ts';
import type { PlannedRelease } from './plan-release.ts';
import { shortDigest } from './stack-file.ts';

/** What a release records about the source of its variables. */
export function originOf({ ports }: WorkspaceView, { loaded, store, usage, given }: StackProject): Origin {
  const checkout = shortDigest(`${hostname()} ${loaded.folder}`);
  if (!hasValues(store)) return { checkout };

  const values = valuesOf(store);
  const fromShell = [...usage.mentioned.keys()].filter((name) => ports.env[name]);
  const unstored = [...new Set([...fromShell, ...given.keys()])].filter((name) => !values.has(name));
  return { checkout, stored: { revision: store.revision, unstored } };
}

/** Throws `refused` if the release would lose a variable that was never stored. */
export function checkVariables(ws: WorkspaceView, project: StackProject, planned: PlannedRelease): void {
  const { loaded, store, usage, given } = project;
  const { stack, file, origin } = planned.request;
  const current = currentRelease(planned.releases);
  const change = { file, live: planned.before.services, usage, folder: loaded.folder };
  if (named(planned.changes, 'create', 'update').length === 0) return;

  if (!hasValues(store)) {
    const isOwn = current?.origin?.checkout === origin?.checkout && current?.origin?.stored === undefined;
    const keys = [...new Set(changedValues(change).map(({ key }) => key))];
    if (current !== undefined && !isOwn && keys.length > 0)
      ws.tell(
        'stack_warning',
        `This checkout changes ${keys.join(', ')}, and release ${current.number} may have come from another one. To deploy the same values from every checkout, see: belt stack env --help`,
      );
    return;
  }

  const previous = current?.origin?.stored;
  const isKnown = (name: string): boolean =>
    store.variables.some((variable) => variable.name === name) || given.has(name) || ws.ports.env[name] !== undefined;
  const lost = lostVariables({ ...change, isKnown, unstored: previous?.unstored ?? null });
  if (lost.length > 0)
    throw new BeltError(
      'refused',
      `Stack ${stack} would lose variables that were never stored: ${lost.join(', ')}. Nothing was changed.`,
      {
        hint: {
          commands: [
            cmd`belt stack env import --stack ${stack} ENV_FILE`,
            cmd`belt stack env unset --stack ${stack} ${lost}`,
          ],
          text: 'Import the env file that the stack runs with, or unset the variables to deploy without them.',
        },
      },
    );

  const changed = previous === undefined ? [] : changedSince(store, previous.revision);
  if (changed.length > 0)
    ws.tell('stack_note', `Variables changed since release ${current?.number}: ${changed.join(', ')}`);
}

/** Requires the lease. Stores the answers, and throws `failed` if the variables have changed since they were read. */
export async function settleStore(ws: Workspace, swarm: Swarm, project: StackProject, answers: Answers): Promise<void> {
  const stack = project.loaded.project.name;
  const { index, store } = await readStore(swarm, stack);
  const changed = changedSince(store, project.store.revision);
  if (changed.length > 0)
    throw new BeltError(
      'failed',
      `Someone changed ${changed.join(', ')} of stack ${stack} during this command. No service was changed.`,
      {
        hint: { rerun: true, text: 'Rerun the command.' },
      },
    );

  if (ws.choice.grant === undefined) await writeStore(swarm, index, stack, editStore(store, { answers }));
}
