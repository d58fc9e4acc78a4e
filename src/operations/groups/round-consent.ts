/** Consent to the irreversible steps of a round. A confirmed plan is only a forecast, and a round can differ from it. */
import { BeltError, cmd, isBeltError } from '../../errors.ts';
import { describeActs, destroyMachine, disposable, type IrreversibleAct } from '../../planning/steps/grants.ts';
import { actsOfSteps, unplannedSteps } from '../../planning/steps/irreversible.ts';
import type { Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { describeRelease } from '../hosts/uninstall-hosts.ts';
import type { Observation } from './observe.ts';

/** The acts of a round or forecast, and of the removal of `duplicates`. */
export function actsOfRounds(
  steps: readonly Step[],
  { machines, observed }: Pick<Observation, 'machines' | 'observed'>,
  duplicates: Observation['surplus'] = [],
): IrreversibleAct[] {
  const isGone = ({ name }: IrreversibleAct): boolean => observed.members.get(name)?.machine === 'gone';
  const acts = actsOfSteps(steps, machines).map((act) => (isGone(act) ? disposable(act) : act));
  return [...acts, ...duplicates.map(destroyMachine)];
}

/** Throws `protected` if the acts destroy a machine of a protected cluster. */
export async function refuseProtectedMachines(ws: Workspace, acts: readonly IrreversibleAct[]): Promise<void> {
  const names = acts
    .filter((act) => act.kind === 'destroy_machine' && ws.grants.isProtectable(act))
    .map(({ name }) => name);
  if (names.length > 0) await refuseProtected(ws, `${compressNames(names)} ${names.length === 1 ? 'is' : 'are'}`);
}

function refuseUnexpected(steps: readonly Step[], acts: readonly IrreversibleAct[]): void {
  if (steps.length + acts.length === 0) return;

  const what =
    acts.length > 0 ? describeActs(acts) : steps.map((step) => `${step.do} ${compressNames(step.on)}`).join(', ');
  throw new BeltError('refused', `Stopped before a step that the expected plan did not have: ${what}`, {
    hint: { commands: [cmd`belt plan`], text: 'The cluster has changed meanwhile. Earlier steps are not undone.' },
  });
}

/**
 * Obtains the grants of a round. An unattended run has them from its declaration. An operator is asked about the acts
 * that no confirmed plan has named. Returns false if time has passed at a prompt, so that the round is outdated.
 * With `expected`, nobody is asked, and a round that departs from those steps throws `refused`.
 */
export async function grantRound(
  ws: Workspace,
  { steps, acts }: { readonly steps: readonly Step[]; readonly acts: readonly IrreversibleAct[] },
  { attended, expected }: { readonly attended: boolean; readonly expected?: readonly Step[] | undefined },
): Promise<boolean> {
  const missing = ws.grants.missing(acts);
  if (expected !== undefined) refuseUnexpected(unplannedSteps(steps, expected), missing);
  if (missing.length === 0) return true;

  await refuseProtectedMachines(ws, missing);
  if (!attended) {
    ws.grants.add(missing, 'policy');
    return true;
  }

  const list = steps
    .map((step) => describeRelease(ws, step))
    .map(({ do: act, on, why }) => `  ${act} ${compressNames(on)}: ${why}`);
  const due = ['These steps have become due, and no confirmed plan named them:', ...list].join('\n');
  const message = `${due}\nApply them to cluster ${ws.clusterName}?`;
  await ws.ask({ code: 'apply', message, default: false }, missing).catch((error: unknown) => {
    if (!isBeltError(error, 'protected') || error.reason === 'confirmation') throw error;
    // Earlier rounds may have changed the cluster, which the usual message denies.
    throw new BeltError('protected', `Cancelled. ${due}`, { hint: cmd`belt plan`, cause: error });
  });
  return ws.listener.confirmsInAdvance === true;
}
