/** Plans a release of a stack: what changes, which volumes get a node, and the steps. */
import { BeltError, cmd } from '../../errors.ts';
import type { StackFile } from '../../planning/stacks/compose.ts';
import type { StackObject } from '../../planning/stacks/convert.ts';
import { diffStack, modeChanges, replacedInUse, type ServiceChange, settingsOf } from '../../planning/stacks/diff.ts';
import { DEFINITION_LABEL, type LiveService, type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { describeStopped, stoppedIn } from '../../planning/volumes/stopped.ts';
import type { StackObservation } from '../../planning/stacks/verdict.ts';
import { type Step, StepList } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Release } from '../../swarm/stacks/releases.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { planReleaseData, type ReleaseData } from './release-data.ts';
import { shortDigest } from './stack-file.ts';
import { isJob, modeOf } from '../../planning/docker/objects.ts';

export interface ReleaseRequest {
  readonly stack: string;
  readonly file: StackFile;
  readonly objects: readonly StackObject[];
  /** The `VOLUME` paths of the images on this computer, by service. */
  readonly imageVolumes?: ReadonlyMap<string, readonly string[]>;
  /** For the history. By default, the changes are listed. */
  readonly description?: string;
  /** Of the services that `file` lacks, those that stay. */
  readonly keep?: (absent: readonly string[]) => Promise<readonly string[]>;
}

export interface StackPlan {
  readonly stack: string;
  readonly changes: readonly ServiceChange[];
  /** The volumes that get a node. */
  readonly pins: readonly { readonly volume: string; readonly node: string }[];
  readonly steps: readonly Step[];
}

export const named = ({ changes }: Pick<StackPlan, 'changes'>, ...kinds: ServiceChange['change'][]): string[] =>
  changes.filter(({ change }) => kinds.includes(change)).map(({ service }) => service);

export async function planRelease(
  ws: Workspace,
  swarm: Swarm,
  request: ReleaseRequest,
  before: StackObservation,
  releases: readonly Release[],
  dryRun: boolean,
): Promise<{ readonly plan: StackPlan; readonly data: ReleaseData }> {
  const { stack, file, imageVolumes = new Map() } = request;
  const { services: live } = before;
  for (const { Spec } of live) refuseStopped(Spec, ws.choice.allowDataLoss === true);
  const [other] = modeChanges(file, live);
  if (other !== undefined)
    throw new BeltError(
      'refused',
      `Docker cannot change the mode of service ${other.Name}, which is ${modeOf(other)}`,
      {
        hint: { commands: [cmd`belt docker service rm ${other.Name}`], text: 'Remove the service, then deploy again.' },
      },
    );
  const current = releases.findLast(({ status }) => status === 'deployed');
  const absent = live.map(({ Spec }) => shortName(Spec)).filter((name) => !Object.hasOwn(file.services, name));
  const kept = absent.length === 0 ? [] : ((await request.keep?.(absent)) ?? []);
  const stale = new Map(live.flatMap((service) => whyStale(service, current, releases.at(-1))));
  const diff = diffStack({ file, live, previous: current?.file ?? null, stale, kept });
  const blocking = replacedInUse(file, live, named({ changes: diff }, 'remove')).map(({ Name }) => Name);
  if (blocking.length > 0)
    throw new BeltError(
      'refused',
      `Service ${blocking.join(', ')} is no longer in the file, but still uses a volume or port that another service takes over`,
      {
        hint: {
          commands: [cmd`belt docker service rm ${blocking}`],
          text: 'Remove it, then deploy again. Volumes are kept.',
        },
      },
    );
  const data = await planReleaseData(ws, swarm, { stack, file, changes: diff, before, imageVolumes, dryRun });
  const { pins, carries, repinned } = data;
  const changes = diff.map(
    (one): ServiceChange =>
      one.change === 'unchanged' && repinned.includes(one.service)
        ? { ...one, change: 'update', details: ['pinned to its data, without a restart'] }
        : one,
  );
  const { steps } = new StepList([], [])
    .add('copy', [...new Set(carries.map(({ node }) => node))], 'keep the data of anonymous volumes')
    .add('label', [...new Set(pins.map(({ node }) => node))], 'record which volumes the node holds')
    .add('deploy', named({ changes }, 'create', 'update'), 'create or update the services')
    .add('verify', Object.keys(file.services), 'wait until the services are healthy')
    .add('prune', named({ changes }, 'remove'), 'remove the services that are no longer in the file');
  return { plan: { stack, changes, pins, steps }, data };
}

/** A deployment would start a service that is waiting for its data. */
function refuseStopped({ Name, Labels }: LiveSpec, allowDataLoss: boolean): void {
  const stopped = stoppedIn(Labels);
  if (stopped === null || (allowDataLoss && stopped.from === null)) return;
  throw new BeltError('refused', `Service ${Name} is ${describeStopped(stopped)}`, {
    hint: {
      commands: [cmd`belt volume ls`],
      text: stopped.from === null ? 'To deploy without that data, pass --allow-data-loss.' : undefined,
    },
  });
}

/** Whether the deployed service has the same definition as in `release`. */
export const isDefinedBy = (release: Release | undefined, spec: LiveSpec): boolean =>
  release?.file.services[shortName(spec)]?.deploy.labels[DEFINITION_LABEL] === spec.Labels[DEFINITION_LABEL];

/** Why a service must be deployed even if its definition is unchanged. */
function whyStale(
  { Spec, ServiceStatus, UpdateStatus }: LiveService,
  current: Release | undefined,
  last: Release | undefined,
): [string, string][] {
  const name = shortName(Spec);
  if (isJob(Spec)) {
    const { CompletedTasks = 0, RunningTasks = 0 } = ServiceStatus ?? {};
    const hasFailed = CompletedTasks < (Spec.Mode.ReplicatedJob?.TotalCompletions ?? 1) && RunningTasks === 0;
    // The tasks of an old job may have been removed from Docker's history.
    return hasFailed && !isDefinedBy(current, Spec) && last?.status !== 'deploying'
      ? [[name, 'its last run failed']]
      : [];
  }
  if (stoppedIn(Spec.Labels) !== null) return [[name, 'it is stopped']];
  if (UpdateStatus?.State === 'paused') return [[name, 'its last update is paused']];
  const recorded = last === current ? current?.deployed[name]?.settings : undefined;
  return recorded !== undefined && recorded !== shortDigest(settingsOf(Spec)) ? [[name, 'changed outside belt']] : [];
}
