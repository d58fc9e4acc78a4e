/** Finds out why a task does not run. The cause is often known only to the engine of its own node. */
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { asBeltError } from '../../errors.ts';
import { describeFault, worstDisk } from '../../planning/images/disk-space.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { parseMetrics } from '../../planning/metrics/exposition.ts';
import { vitalsOf } from '../../planning/metrics/vitals.ts';
import type { LiveTask } from '../../planning/stacks/live.ts';
import type { ServiceProblem } from '../../planning/stacks/verdict.ts';
import type { Swarm } from '../client/swarm.ts';
import { demultiplex, openEngineStream } from '../services/engine-stream.ts';
import { describeFullNetworks } from './full-networks.ts';
import { quotation } from '../../hint.ts';
import { excerptOf, slowStartAdvice } from '../../planning/stacks/failure-clues.ts';

const UNHEALTHY = 'the health check failed';
/** Docker reports such a task as running for a moment, and a start-first update may act on that. */
const STOPPED_PREDECESSOR =
  'The container exited with 0, so Docker may have stopped the old task too. To prevent that, exit with 143 after SIGTERM.';
/** The errors that a disk can cause. Older engines report every failed pull as "No such image". */
const DISK_ERROR = /No such image|no space left|read-only file system/i;
const HTTPS_ERROR = /HTTP response to HTTPS client/;
const DIAGNOSIS_MS = 8_000;
const LOG = { lines: 400, characters: 100_000, width: 300 } as const;

const Container = v.object({
  State: v.object({
    OOMKilled: v.optional(v.boolean(), false),
    ExitCode: v.optional(v.number(), 0),
    Health: v.nullish(
      v.object({ Log: v.nullish(v.array(v.object({ ExitCode: v.number(), Output: v.string() })), []) }),
    ),
  }),
  HostConfig: v.object({ Memory: v.optional(v.number(), 0) }),
});

const oneLine = (text: string): string =>
  text
    .replaceAll(/\s+/g, ' ')
    .trim()
    .slice(0, 2 * LOG.width);

interface DiagnosisContext {
  readonly node: string | undefined;
  readonly constraints: readonly string[];
  /** Whether the task was to replace another one, which keeps running until then. */
  readonly startsFirst?: boolean;
  readonly signal: AbortSignal;
}

/** Describes a problem in a few lines. Never rejects: what a node does not answer in time is left out. */
export async function diagnose(
  swarm: Swarm,
  { service, reason, task }: ServiceProblem,
  context: DiagnosisContext,
): Promise<string[]> {
  const { node, constraints } = context;
  const signal = within(DIAGNOSIS_MS, context.signal);
  const title = `Service ${service} ${reason}${node === undefined ? '' : ` on ${node}`}`;
  const placement = constraints.length === 0 ? [] : [`Constraints: ${constraints.join(', ')}`];
  if (task === null) return [title, ...placement];
  const lines = [`${title}: ${statusOf(task)}`, ...(task.Status.State === 'pending' ? placement : [])];
  lines.push(...(await describeFullNetworks(swarm, task, signal).catch(() => [])));
  if (node === undefined) return lines;
  const container = task.Status.ContainerStatus?.ContainerID ?? '';
  const disk = DISK_ERROR.test(task.Status.Err) ? await describeDisk(swarm, node, signal).catch(() => null) : null;
  if (disk !== null) lines.push(disk);
  if (/No such image/i.test(task.Status.Err)) return [...lines, ...(await pullError(swarm, node, task, signal))];
  // From 29.7 on, the engine reports the pull's own error.
  if (container === '' && /\bpull\b|resolve reference|manifest|\/v2\//i.test(task.Status.Err))
    return [...lines, ...storeAdvice(node, task.Spec.ContainerSpec.Image, task.Status.Err)];
  if (container === '') return lines;
  const path = `/containers/${encodeURIComponent(container)}`;
  const [state, log] = await Promise.all([
    swarm.engineOn(swarm.endpoint(node), { method: 'GET', path: `${path}/json` }, signal).catch(() => null),
    logExcerpt(swarm, node, task, signal),
  ]);
  const details = v.safeParse(Container, state);
  // Swarm stops an unhealthy container, and reports its task as complete if the container then exits with 0.
  const wasUnhealthy =
    task.Status.State === 'complete' && details.success && details.output.State.Health?.Log.at(-1)?.ExitCode;
  if (task.Status.State === 'starting' && details.success && details.output.State.Health)
    lines.push('The health check has not passed yet');
  return [
    ...(wasUnhealthy ? [`${title}: ${UNHEALTHY}`] : lines),
    ...(details.success ? stateLines(details.output) : []),
    ...(wasUnhealthy && context.startsFirst ? [STOPPED_PREDECESSOR] : []),
    slowStartAdvice(state),
    ...log,
  ].filter((line) => line !== null);
}

function statusOf({ Status: { State, Err, ContainerStatus } }: LiveTask): string {
  if (State === 'new') return 'Swarm has not allocated its task. Its network may have no free addresses.';
  if (State === 'complete') return 'the container exited with code 0. Make it a job, or set a restart policy.';
  if (/^task: non-zero exit \(\d+\)$/.test(Err))
    return `the container exited with code ${ContainerStatus?.ExitCode ?? /\d+/.exec(Err)?.[0]}`;
  if (Err.includes('unhealthy container')) return UNHEALTHY;
  if (Err === '') return `its task is ${State}`;
  return oneLine(Err);
}

function stateLines({ State, HostConfig }: v.InferOutput<typeof Container>): string[] {
  const check = State.Health?.Log.findLast(({ ExitCode }) => ExitCode !== 0);
  const limit = HostConfig.Memory > 0 ? ` (limit: ${Math.round(HostConfig.Memory / 2 ** 20)} MB)` : '';
  // Docker misses the kernel's report if it arrives after the container's exit.
  const mayBeOom = !State.OOMKilled && State.ExitCode === 137 && limit !== '' && check === undefined;
  return [
    ...(State.OOMKilled ? [`The kernel killed it because it ran out of memory${limit}`] : []),
    ...(mayBeOom ? [`It was killed, probably because it ran out of memory${limit}`] : []),
    ...(check === undefined
      ? []
      : [
          `Health check (exit code ${check.ExitCode}): ${check.Output.trim() === '' ? 'no output' : quotation(oneLine(check.Output))}`,
        ]),
  ];
}

/** Null if the node's disks can be written. */
async function describeDisk(swarm: Swarm, node: string, signal: AbortSignal): Promise<string | null> {
  const { text } = await swarm.node(node, 'node.metrics', {}, { signal });
  const disk = worstDisk(vitalsOf(parseMetrics(text), 0, 0).disks);
  return disk === undefined ? null : describeFault(node, disk);
}

/** The advice after a failed pull from the cluster's image store. */
function storeAdvice(node: string, image: string, error: string): string[] {
  if (storedDigest(image) === null || DISK_ERROR.test(error)) return [];
  if (!HTTPS_ERROR.test(error))
    return [`If the agent on ${node} is older than this belt, run: belt swarm upgrade --agent ${node}`];

  return [
    `The insecure registries of Docker on ${node} exclude the cluster's image store. To repair daemon.json, run: belt bootstrap ${node}`,
    'If dockerd has --insecure-registry flags instead, add one for 127.0.0.0/8.',
  ];
}

/** Older engines report every failed pull as "No such image". The registry gives the node the real error. */
async function pullError(swarm: Swarm, node: string, { Spec }: LiveTask, signal: AbortSignal): Promise<string[]> {
  const image = Spec.ContainerSpec.Image;
  const path = `/distribution/${encodeURI(image)}/json`;
  return swarm.engineOn(swarm.endpoint(node), { method: 'GET', path }, signal).then(
    () => [`The registry has the image. See why the pull failed with: belt logs --unit engine ${node}`],
    (error: unknown) => [
      `Pull error: ${signal.aborted ? 'the registry did not respond' : oneLine(asBeltError(error).message)}`,
      ...storeAdvice(node, image, asBeltError(error).message),
    ],
  );
}

async function readLog(swarm: Swarm, node: string, { Spec, Status }: LiveTask, signal: AbortSignal): Promise<string> {
  const container = encodeURIComponent(Status.ContainerStatus?.ContainerID ?? '');
  const path = `/containers/${container}/logs?stdout=1&stderr=1&tail=${LOG.lines}`;
  const response = await openEngineStream(swarm, node, path, { signal, idleMs: DIAGNOSIS_MS });

  let text = '';
  for await (const [, piece] of demultiplex(response, Spec.ContainerSpec['TTY'] === true))
    text = (text + piece.toString()).slice(-LOG.characters);
  return text;
}

/** The end of a task's log, with a heading. Empty if the node does not answer in time. */
export async function logExcerpt(swarm: Swarm, node: string, task: LiveTask, signal: AbortSignal): Promise<string[]> {
  const lines = excerptOf(await readLog(swarm, node, task, within(DIAGNOSIS_MS, signal)).catch(() => ''));
  return lines.length === 0 ? [] : ['Last log lines:', ...lines.map((line) => `| ${line}`)];
}
