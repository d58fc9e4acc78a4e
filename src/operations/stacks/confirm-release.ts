/** The last refusals of a planned release, and the questions that follow its plan. */
import { named } from '../../planning/stacks/release-changes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Question } from '../../workspace/listener.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { checkServers } from './check-servers.ts';
import { ensureScheduler } from './ensure-scheduler.ts';
import type { PlannedRelease } from './plan-release.ts';
import { confirmTakeover } from './run-takeover.ts';

const tokenChecks = () => import('./check-release.ts');

/** Throws `forbidden` and `refused`. */
export async function refuseRelease(
  ws: Workspace,
  swarm: Swarm,
  planned: PlannedRelease,
  {
    allowConflicts = false,
    isFirstPass,
  }: { readonly allowConflicts?: boolean | undefined; readonly isFirstPass: boolean },
): Promise<void> {
  // Only an operator can confirm what exceeds the token that wrote the release.
  for (const grant of ws.choice.grant === undefined ? [] : [ws.choice.grant, planned.request.grant])
    if (grant !== undefined) await (await tokenChecks()).checkRelease(ws, swarm, planned, grant);
  if (isFirstPass) await checkServers(ws, swarm, planned, { allowConflicts });
}

/** A dry run warns instead. */
async function confirm(ws: Workspace, code: Question['code'], fact: string, question: string): Promise<void> {
  if (ws.choice.dryRun === true) ws.tell('stack_warning', fact);
  else await ws.ask({ code, message: `${fact} ${question}`, default: false });
}

export async function confirmRelease(ws: Workspace, swarm: Swarm, planned: PlannedRelease): Promise<void> {
  const { request, changes, before, waves, takeover } = planned;
  const { dryRun = false } = ws.choice;
  if (request.grant !== undefined && ws.choice.grant === undefined)
    await (await tokenChecks()).confirmTokenRelease(ws, swarm, planned, { grant: request.grant, dryRun });

  // Compose files in one directory all get that directory's name, so one application could remove another.
  const removed = named(changes, 'remove');
  if (request.isNameImplied && removed.length > 0 && removed.length >= before.services.length) {
    const fact = `This removes every service of stack ${request.stack} (${removed.join(', ')}). To deploy another application, specify its own name: belt deploy STACK.`;
    await confirm(ws, 'destroy', fact, 'Replace the stack?');
  }

  const replaced = waves.flatMap(({ replaces }) => replaces);
  if (replaced.length > 0) {
    const fact = `Service ${replaced.join(', ')} is no longer in the file, and another service takes over its data or port. It stops first, so it is down until the other has started.`;
    await confirm(ws, 'takeover', fact, 'Continue?');
  }

  if (takeover !== null && !dryRun) await confirmTakeover(ws, takeover);
  if (!request.isRollback) await ensureScheduler(ws, request.file, dryRun);
}
