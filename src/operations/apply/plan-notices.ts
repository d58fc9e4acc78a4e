/** The settings of a cluster file that a plan accepts, although they leave machines as they are. */
import { CLASSES } from '../../config/classes.ts';
import { dottedKey } from '../../config/settings.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { declaredDrivers } from '../../planning/groups/providers.ts';
import { type GroupEntry, namesOf } from '../../planning/groups/specification.ts';
import type { Step } from '../../planning/steps/step.ts';
import { SILENT } from '../../workspace/listener.ts';
import {
  type ClusterSettings,
  hostNotices,
  isAllowFrom,
  newMachinesNotice,
  ownServerNotices,
  unchangedMachineNotices,
  unusedKeyNotices,
} from '../declaration/setting-notices.ts';
import type { GroupContext } from '../groups/context.ts';
import { hostsToAuthorize } from './plan-hosts.ts';

export const destroyedBy = (steps: readonly Step[]): Set<string> =>
  new Set(steps.flatMap((step) => (step.do === 'destroy' ? step.on : [])));

function groupNotices({ declared, groupState }: GroupContext, { machines }: ClusterSettings): string[] {
  const keys = (Object.keys(CLASSES.group) as (keyof GroupEntry)[]).filter((key) => CLASSES.group[key].kind === 'new');
  return Object.entries(declared.groups).flatMap(([group, entry]) => {
    const applied = groupState.current.groups[group];
    const changed = keys.filter((key) => applied !== undefined && applied[key] !== entry[key]);
    if (changed.length === 0) return [];

    const owned = new Set(namesOf(group, entry));
    const names = machines.map(({ name }) => name).filter((name) => owned.has(name));
    if (names.length === 0) return [];
    return changed.map((key) => newMachinesNotice(`groups.${group}.${key}`, CLASSES.group[key], names));
  });
}

async function changedHostNotices({ ws }: GroupContext, cluster: ClusterSettings): Promise<string[]> {
  // The stored configuration may only become valid together with the file.
  const stored = await ws.with({ declared: undefined }, { listener: SILENT }).settings().catch(failureIn);
  return isBeltError(stored) ? [] : hostNotices(stored, cluster);
}

interface PlanParts {
  readonly steps: readonly Step[];
  /** The configuration keys that change. */
  readonly changed: readonly string[];
  readonly machines: readonly Machine[];
}

/** Only the file's own keys count as unused, because `.belt.yml` and the environment may serve other clusters too. */
export async function planNotices(ctx: GroupContext, { steps, changed, machines }: PlanParts): Promise<string[]> {
  const settings = await ctx.ws.settings();
  const destroyed = destroyedBy(steps);
  const staying = machines.filter(({ name }) => !destroyed.has(name));
  const declared = declaredDrivers(ctx.declared.groups, settings.driver);
  const drivers = [...new Set([...declared, ...machines.map(({ driver }) => driver)])];
  const cluster = { settings, drivers, machines: staying };

  const keys = ctx.config.map(dottedKey);
  const isAccessUnused = unusedKeyNotices(keys.filter(isAllowFrom), cluster).length > 0;
  const concernsAccess = isAccessUnused || changed.some(isAllowFrom) || hostsToAuthorize(steps).size > 0;
  return [
    ...unusedKeyNotices(keys, cluster),
    ...(concernsAccess ? ownServerNotices(cluster) : []),
    ...unchangedMachineNotices(changed, cluster, ['new']),
    ...(changed.includes('generic.hosts') ? await changedHostNotices(ctx, cluster) : []),
    ...groupNotices(ctx, cluster),
  ];
}
