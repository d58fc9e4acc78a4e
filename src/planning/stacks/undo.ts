/** Orders the undoing of a failed release. Pure. */
import { hasCompleted } from '../docker/health.ts';
import { isIdle, SCHEDULE_LABEL } from '../docker/jobs.ts';
import { isJob } from '../docker/objects.ts';
import type { StackFile } from './compose.ts';
import { canonical, type LiveService, type LiveSpec, shortName } from './live.ts';
import { takesFrom } from './replacement.ts';
import { isHeldBack } from './rollout.ts';
import { planWaves } from './waves.ts';

export interface Restored {
  readonly service: LiveService;
  readonly earlier: LiveSpec;
}

/** In the order in which they happen. */
export interface UndoPlan {
  /** Running jobs, which a rollback would stop halfway. */
  readonly spared: readonly LiveService[];
  /** Jobs that get their earlier specification, because that does not run them again. */
  readonly jobs: readonly Restored[];
  /** Other unfinished jobs are removed, so that Swarm stops retrying them. */
  readonly dropped: readonly LiveService[];
  /** New services that have the data or a port of one that they have replaced. They must stop before that returns. */
  readonly successors: readonly LiveService[];
  /** Each wave waits until the restored services in `needs` are healthy. */
  readonly waves: readonly { readonly needs: readonly string[]; readonly services: readonly Restored[] }[];
  /** The other new services are removed last, because the failed versions may use them, or they may serve a name. */
  readonly removed: readonly LiveService[];
}

export interface UndoRequest {
  readonly live: readonly LiveService[];
  /** The earlier specification of each changed service, or null for a new one. */
  readonly undo: Readonly<Record<string, LiveSpec | null>>;
  /** The file of the failed release, and that of the last successful one. */
  readonly failed: StackFile;
  readonly previous: StackFile | undefined;
  /** The jobs that run once and have a running task. */
  readonly running: readonly string[];
}

const nameOf = ({ Spec }: LiveService): string => shortName(Spec);

function planRestoreWaves(
  restored: readonly Restored[],
  file: StackFile,
  isFirst: (one: Restored) => boolean,
): UndoPlan['waves'] {
  const first = restored.filter(isFirst);
  const others = restored.filter((one) => !first.includes(one));
  const names = restored.map(({ service }) => nameOf(service));

  const waves = planWaves(
    file,
    others.map(({ service }) => nameOf(service)),
    false,
  ).map(({ needs, services }) => ({
    needs: [...needs.keys()].filter((name) => names.includes(name)),
    services: others.filter(({ service }) => services.includes(nameOf(service))),
  }));
  return first.length === 0 ? waves : [{ needs: [], services: first }, ...waves];
}

export function planUndo({ live, undo, failed, previous, running }: UndoRequest): UndoPlan {
  const isFirstRelease = live.every((service) => undo[nameOf(service)] === null);
  const spared: LiveService[] = [];
  const jobs: Restored[] = [];
  const dropped: LiveService[] = [];
  const added: LiveService[] = [];
  const restored: Restored[] = [];

  for (const service of live) {
    const earlier = Object.hasOwn(undo, nameOf(service)) ? undo[nameOf(service)] : undefined;
    if (earlier === undefined || (canonical(earlier) === canonical(service.Spec) && !isHeldBack(service.Spec)))
      continue;

    if (!isFirstRelease && running.includes(nameOf(service))) spared.push(service);
    else if (earlier === null) (isJob(service.Spec) ? dropped : added).push(service);
    else if (!isJob(earlier)) restored.push({ service, earlier });
    else if (SCHEDULE_LABEL in earlier.Labels || (isIdle(earlier) && !hasCompleted(service)))
      jobs.push({ service, earlier });
    else if (!hasCompleted(service)) dropped.push(service);
  }

  const replaced = restored.filter(({ service }) => !Object.hasOwn(failed.services, nameOf(service)));
  const blocks = ({ Spec }: LiveService, before: LiveSpec | null): boolean =>
    replaced.some(({ earlier }) => earlier.Name !== Spec.Name && takesFrom(Spec, before, earlier));
  const successors = added.filter((service) => blocks(service, null));
  // The rollout of another service would release the tasks that are still held back.
  const isUrgent = ({ service, earlier }: Restored): boolean => isHeldBack(service.Spec) || blocks(service, earlier);

  const waves = planRestoreWaves(restored, previous ?? failed, isUrgent);
  return { spared, jobs, dropped, successors, waves, removed: added.filter((one) => !successors.includes(one)) };
}
