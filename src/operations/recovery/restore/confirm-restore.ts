/** The question before a cluster restore, and the acts that its answer grants. */
import { BeltError, cmd } from '../../../errors.ts';
import { machineUid } from '../../../machines/identity.ts';
import type { Machine } from '../../../machines/machine.ts';
import { eraseState } from '../../../planning/steps/grants.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { compressNames } from '../../../range/compress.ts';
import { type Confirmation, confirmPlan } from '../../../workspace/confirm-plan.ts';
import type { Question } from '../../../workspace/listener.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { describePlannedBackup, plannedFrom } from '../../../planning/recovery/planned-backup.ts';
import { OLD_MACHINES_FIRST } from '../lost-data.ts';
import type { Restore } from './context.ts';
import { describeSuccession } from '../../../planning/lifecycle/succession.ts';
import { confirmRestoreFence } from './fence-restore.ts';

/** Prints where the machines go, whom they admit, and how old the data of those that move is. */
export function reportMove({ ws, plan, observed }: Restore): void {
  const moved = new Set(observed.recreation?.relocation?.moves.map(({ name }) => name));
  const ages = plan.copies
    .filter(({ node, backup, isRequired }) => moved.has(node) && (backup !== null || isRequired))
    .map((copy) => describePlannedBackup({ ...copy, savedAt: null }, plannedFrom(copy.backup), ws.ports.now()));
  if (ages.length > 0) ages.push(OLD_MACHINES_FIRST);
  for (const note of [...observed.notes, ...ages]) ws.tell('relocation', note);
}

function questionOf({ plan, source, observed }: Restore): Question {
  const { clusterName, takenAt } = plan.backup.agents;
  const items: string[] = [];
  if (observed.order !== null) items.push(`First ${observed.order}.`);
  if (plan.servers.length > 0) items.push('The servers replace the former machines, which belt forgets.');
  if (plan.foreign.length > 0)
    items.push(
      `Take back ${compressNames(plan.foreign)} from another cluster. This erases that cluster's identity and Swarm state there.`,
    );
  if (observed.stateless)
    items.push(
      `${observed.stateless.why}. Erase belt's and Docker's state on ${compressNames(plan.stateless)}, and keep a copy of Docker's.`,
    );
  items.push(`Restore the backup of ${takenAt} on ${plan.target.name}.`);
  items.push('Changes since the backup will be lost, and the join tokens will change.');
  if (plan.strangers.length > 0)
    items.push(
      `Workers that are not in the backup erase their Swarm state and join again: ${compressNames(plan.strangers)}.`,
    );

  const copies = plan.copies.filter(({ backup }) => backup !== null).map(({ volume, node }) => `${volume} on ${node}`);
  if (copies.length > 0)
    items.push(`Volumes are restored unless a node still has their current data: ${listSome(copies)}.`);

  const doubt = plan.verdict.warnings.length > 0 ? ', although it may still be running' : '';
  const list = [...items, ...source.notes].map((item) => `  - ${item}`);
  const message = ['Planned changes:', ...list, `Restore cluster ${clusterName}${doubt}?`].join('\n');
  return { code: 'restore', message, default: false };
}

/** The existing machines whose Swarm state the restore replaces. A machine that it creates gets its grant then. */
function erasedMachines({ ws, plan }: Restore): Machine[] {
  const { machines } = ws.cluster().state;
  return [plan.target.name, ...plan.foreign, ...plan.stateless, ...plan.strangers]
    .filter((name) => !plan.recreated.includes(name) && !plan.servers.includes(name))
    .flatMap((name) => machines[name] ?? []);
}

function confirmationOf(restore: Restore): Confirmation & { readonly restore: Restore } {
  const { plan, observed } = restore;
  const terms = [
    plan.target.name,
    plan.leader !== undefined,
    plan.others.map(({ name }) => name),
    plan.recreated,
    plan.servers,
    plan.foreign,
    plan.stateless,
    plan.verdict.warnings.length,
    describeSuccession(observed.succession),
    observed.recreation?.relocation?.lost.map(machineUid),
  ];
  const acts = erasedMachines(restore).map(eraseState);
  return { restore, question: questionOf(restore), acts, terms: JSON.stringify(terms) };
}

/** Throws `locked` if the plan shows the work of another restore, which the first one did not. */
function refuseOtherRestore(first: Restore, current: Restore): void {
  const known = new Set(first.observed.listed.map(machineUid));
  const created = current.observed.listed.filter(
    (one) => first.plan.recreated.includes(one.name) && !known.has(machineUid(one)),
  );
  const isRestored = first.plan.leader === undefined && current.plan.leader !== undefined;
  if (!isRestored && created.length === 0) return;

  const names = created.map(({ name }) => name);
  const what = isRestored ? 'restored this cluster' : `recreated ${compressNames(names)}`;
  throw new BeltError('locked', `Another operator has ${what} during the prompt`, {
    hint: isRestored ? cmd`belt swarm status` : cmd`belt doctor --adopt ${names}`,
  });
}

/** Asks until the confirmed plan is the current one, and returns that. `observe` repeats every check. */
export async function confirmRestore(ws: WorkspaceView, observe: () => Promise<Restore>): Promise<Restore> {
  let first: Restore | undefined;
  let reported: string | undefined;
  const { restore } = await confirmPlan(ws, async () => {
    const current = await observe();
    first ??= current;
    refuseOtherRestore(first, current);

    const confirmation = confirmationOf(current);
    if (confirmation.terms !== reported) {
      report(current);
      await confirmRestoreFence(current);
    }
    reported = confirmation.terms;
    return confirmation;
  });
  return restore;
}

/** These are reported on their own, because `--yes` prints no prompt. */
function report(restore: Restore): void {
  const { ws, plan, onto } = restore;
  for (const note of onto?.notes ?? []) ws.tell('backup_note', note);
  reportMove(restore);
  for (const doubt of [...plan.verdict.warnings, ...describeSuccession(restore.observed.succession)])
    ws.tell('recovery_unverified', doubt);
}
