/**
 * The digest by which `belt apply --expect` recognizes a reviewed plan. Pure.
 *
 * Its first half identifies the cluster file, and its second the changes. It covers nothing that depends on who plans:
 * no key, credential, preference or local record. Nor does it cover the time, the order of the steps or the leader.
 */
import { hash } from 'node:crypto';

import { dottedKey } from '../../config/settings.ts';
import { BeltError, cmd } from '../../errors.ts';
import { canonicalJson } from '../../planning/facts/fact.ts';
import type { IrreversibleAct } from '../../planning/steps/grants.ts';
import { termsOfSteps } from '../../planning/steps/irreversible.ts';
import type { Step } from '../../planning/steps/step.ts';
import type { KindPlan } from '../declaration/resource-kind.ts';
import type { GroupContext } from '../groups/context.ts';

/** The hexadecimal digits of each half. */
const HALF = 24;

const halfOf = (value: unknown): string => hash('sha256', canonicalJson(value)).slice(0, HALF);

interface Changes {
  readonly steps: readonly Step[];
  readonly acts: readonly IrreversibleAct[];
  readonly kinds: readonly KindPlan[];
}

export function planDigest(ctx: GroupContext, { steps, acts, kinds }: Changes): string {
  // A setting without a place is not from the file.
  const settings = ctx.config.flatMap((entry) => (entry.place === '' ? [] : [[dottedKey(entry), entry.value]]));
  const file = [ctx.ws.clusterName, ctx.declared, ctx.sections, Object.fromEntries(settings)];

  const changes = [
    termsOfSteps(steps),
    acts.map(({ kind, id, incarnation = null }) => `${kind} ${id} ${incarnation}`).sort(),
    kinds.flatMap(({ terms, changes: own }) => terms ?? own.map(({ summary }) => summary)).sort(),
    kinds.flatMap(({ configuration = [] }) => configuration),
    (ctx.recreated ?? []).map(({ hostKey }) => hostKey.openssh),
  ];
  return halfOf(file) + halfOf(changes);
}

/** Throws `refused` unless the plan is the expected one, or the rerun of its file has nothing left to do. */
export function requireExpected(
  expected: string,
  digest: string,
  { hasChanges }: { readonly hasChanges: boolean },
): void {
  const isSameFile = expected.length === digest.length && expected.startsWith(digest.slice(0, HALF));
  if (expected === digest || (isSameFile && !hasChanges)) return;

  const cause = isSameFile ? 'The cluster has changed since that plan.' : 'That digest is not from this cluster file.';
  throw new BeltError('refused', `The plan is not the expected one. ${cause} Nothing was changed.`, {
    hint: { commands: [cmd`belt plan`], text: 'Review the current plan, and pass its digest.' },
  });
}
