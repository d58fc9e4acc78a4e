/** What an approver must know about the machines of each group: their specification, and what changes in it. */
import { MACHINE_SETTINGS } from '../../config/cluster-file.ts';
import { SETUP_KEYS } from '../../planning/groups/setup-specification.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import type { Step } from '../../planning/steps/step.ts';
import type { GroupContext } from '../groups/context.ts';
import { orderable } from '../groups/offers.ts';
import { withHiddenSetup } from '../../planning/groups/hidden-setup.ts';

export interface GroupSpec {
  readonly name: string;
  /** What new machines are ordered as, in the order in which it is tried. Empty if the plan creates none. */
  readonly offers: readonly {
    readonly driver: string;
    readonly type: string;
    readonly memoryMb: number | null;
    /** Null for a driver without a default image. */
    readonly image: string | null;
  }[];
  /** The keys that differ from the applied file. A setup's content is left out, because it may be long or secret. */
  readonly changes: readonly { readonly key: string; readonly was?: unknown; readonly becomes?: unknown }[];
}

const VALUE_KEYS = ['count', 'topology', 'names', 'labels', ...MACHINE_SETTINGS] as const;

function changesOf(applied: GroupEntry | undefined, declared: GroupEntry): GroupSpec['changes'] {
  if (applied === undefined) return [];

  // A reader only gets the digests of the applied files and scripts.
  const before = withHiddenSetup(applied);
  const after = withHiddenSetup(declared);
  const differs = (key: keyof GroupEntry): boolean => JSON.stringify(before[key]) !== JSON.stringify(after[key]);
  return [
    ...VALUE_KEYS.filter(differs).map((key) => ({ key, was: before[key] ?? null, becomes: after[key] ?? null })),
    ...SETUP_KEYS.filter(differs).map((key) => ({ key })),
  ];
}

export function groupSpecs(
  { desired, declared, offers, groupState }: GroupContext,
  steps: readonly Step[],
): GroupSpec[] {
  const created = new Set(steps.flatMap((step) => (step.do === 'create' ? step.on : [])));
  return Object.entries(declared.groups).map(([name, entry]) => {
    const grows = desired.groups.find((group) => group.name === name)?.names.some((one) => created.has(one));
    return {
      name,
      offers: orderable(grows ? (offers.get(name) ?? []) : []).map(({ driver, asked: { ask, options } }) => ({
        driver,
        type: ask.type,
        memoryMb: ask.memoryMb,
        image: ask.image ?? (options['image'] === undefined ? null : String(options['image'])),
      })),
      changes: changesOf(groupState.current.groups[name], entry),
    };
  });
}
