/** `belt service run`: a one-off task, in a temporary job that copies the service. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import * as v from 'valibot';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { hasEnded } from '../../planning/docker/health.ts';
import { NO_RETRY, RUN_LABEL } from '../../planning/docker/jobs.ts';
import { isJob, STACK_LABEL } from '../../planning/docker/objects.ts';
import { mountsOf } from '../../planning/stacks/anonymous.ts';
import { pick } from '../../planning/stacks/compose.ts';
import type { LiveService, LiveSpec, LiveTask } from '../../planning/stacks/live.ts';
import { withConstraints, withContainer } from '../../planning/stacks/specification.ts';
import { dependsOnService, withOriginalMounts } from '../../planning/volumes/copied-mounts.ts';
import type { TerminalStreams } from '../../ssh/terminal.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { demultiplex, engineFailure, openEngineStream } from '../../swarm/services/engine-stream.ts';
import { createService } from '../../swarm/services/service-update.ts';
import { diagnose } from '../../swarm/stacks/diagnose.ts';
import { observeStack, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { findAnonymous } from '../volumes/anonymous-data.ts';
import { optionalLogin } from '../stacks/render-stack.ts';
import { tryUndo } from '../volumes/volume-access.ts';
import { type ExecRequest, execInContainer } from './exec-service.ts';
import { findContainers, runningContainer, type ServiceContainer } from '../engines/find-service.ts';
import { withEngines } from '../engines/require-engines.ts';
import { unpinnedData } from './service-data.ts';

const POLL_MS = 200;
/** The limits for finding a node, for pulling the image, and for reporting the exit code. */
const WAIT_MS = { node: 15_000, start: 600_000, exit: 60_000 } as const;
const Words = v.nullish(v.array(v.string()), []);
const Image = v.object({ Config: v.object({ Entrypoint: Words, Cmd: Words }) });

/** The job for a one-off task. It has no ports, aliases or proxy labels, so it receives none of the service's traffic. */
export function oneOffSpec(
  service: LiveSpec,
  Name: string,
  { command, interactive, tty, user }: Omit<ExecRequest, 'target'>,
): LiveSpec {
  const { ContainerSpec, Networks, Resources } = service.TaskTemplate;
  const own = (labels: object | null | undefined) =>
    pick({ ...labels }, [STACK_LABEL, 'belt.data']) as Record<string, string>;
  const { TaskTemplate } = withContainer(service, {
    Labels: own(ContainerSpec.Labels),
    Hostname: undefined,
    Healthcheck: { Test: ['NONE'] },
    TTY: false,
    OpenStdin: interactive || tty,
    ...(user !== undefined && { User: user }),
    ...(command.length > 0 && { Args: command }),
    // Swarm cannot close a task's stdin. A shell that waits for input keeps the container open for an exec, which can.
    ...((interactive || tty) && { Command: ['sh'], Args: undefined, StopSignal: 'SIGKILL' }),
  });
  return {
    Name,
    Labels: { ...own(service.Labels), [RUN_LABEL]: service.Name },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    EndpointSpec: { Mode: 'dnsrr' },
    TaskTemplate: {
      ...TaskTemplate,
      Networks: Networks?.map(({ Target }) => ({ Target })),
      // The node with the data may have no room for a second reservation.
      Resources: pick(Resources, ['Limits']),
      RestartPolicy: NO_RETRY,
      // The output is read from the log. This driver keeps binary data, and must not rotate any away.
      LogDriver: { Name: 'local', Options: { 'max-size': '1000g', compress: 'false' } },
    },
  };
}

/** Resolves with the command's exit code. Throws `refused` if it could miss the service's data, and `failed`. */
export function runTask(ws: Workspace, request: ExecRequest, streams: TerminalStreams): Promise<number> {
  return withEngines(ws, async (swarm) => {
    const { service } = await findContainers(swarm, request.target);
    const {
      Name,
      TaskTemplate: { ContainerSpec },
    } = service.Spec;
    const name = `${Name.slice(0, 50)}-run-${randomBytes(4).toString('hex')}`;
    let isCreated = false;
    const create = async (): Promise<string> => {
      const spec = await besideData(ws, swarm, request.target);
      await propose(ws, stepOn('deploy', [Name], 'run a one-off task'));
      const login = await optionalLogin(ws, ContainerSpec.Image);
      isCreated = true;
      return createService(swarm, oneOffSpec(spec, name, request), login);
    };
    try {
      // The lease keeps the task from starting while its volume is moved or restored.
      const id = await (mountsOf(service.Spec).some(({ Source }) => Source !== '') ? withLease(ws, create) : create());
      return await attend(ws, swarm, id, service, request, streams);
    } finally {
      const remove = async (late: Swarm): Promise<void> => {
        const answer = await late.engine({ method: 'DELETE', path: `/services/${name}` }).catch(failureIn);
        if (isBeltError(answer) && (answer.code !== 'engine' || answer.retryable)) throw answer;
      };
      if (isCreated && !(await tryUndo(ws, remove)))
        ws.tell('left_behind', `Failed to remove the one-off task. Run: belt docker service rm ${name}`);
    }
  });
}

/** Throws `refused` if a template in a volume's name would select other data in the copy. */
function withMountsOf(ws: Workspace, { ID, Spec }: LiveService, target: string, task: LiveTask | undefined): LiveSpec {
  // The slots of a job start at 0.
  const [, typed = isJob(Spec) ? '0' : '1'] = /\.(\d+)/.exec(target) ?? [];
  const slot = Spec.Mode.Global === undefined ? String(task?.Slot ?? typed) : '{{.Node.ID}}';
  const spec = withOriginalMounts(Spec, { name: Spec.Name, id: ID, labels: Spec.Labels, slot, taskId: task?.ID });
  const open = mountsOf(spec).find(({ Source }) => dependsOnService(Source));
  if (open === undefined || ws.choice.allowDataLoss) return spec;

  throw new BeltError('refused', `Cannot find out which data service ${Spec.Name} mounts as ${open.Source}`, {
    hint: {
      commands: [cmd`belt service exec ${Spec.Name} -- sh`],
      text: 'To run without that data, pass --allow-data-loss.',
    },
  });
}

/** The service's specification, placed with the volumes of its running task. */
async function besideData(ws: Workspace, swarm: Swarm, target: string): Promise<LiveSpec> {
  const { service, containers } = await findContainers(swarm, target);
  const unpinned = await unpinnedData(swarm, service);
  const task = runningContainer(containers)?.task;
  const spec = withMountsOf(ws, service, target, task);
  if (task === undefined) {
    if (unpinned.length === 0 || ws.choice.allowDataLoss) return spec;
    throw new BeltError(
      'refused',
      `Service ${target} has no running task, and is not pinned to the node with ${unpinned.join(', ')}`,
      {
        hint: { commands: [cmd`belt volume ls`], text: 'To run on any node, pass --allow-data-loss.' },
      },
    );
  }
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const anonymous = await findAnonymous(swarm, service, { tasks: [task], nodes, sample: true });
  const Mounts = [
    ...mountsOf(spec).filter(({ Target }) => !anonymous.some(({ target: path }) => path === Target)),
    ...anonymous.map((one) => ({ Type: 'volume', Source: one.anonymous, Target: one.target })),
  ];
  const isPlaced = Mounts.some(({ Source }) => Source !== '') || target.includes('.');
  return withConstraints(withContainer(service.Spec, { Mounts }), isPlaced ? [`node.id==${task.NodeID}`] : []);
}

/** The job's first task once it `is` so far, or when the time is up. */
async function awaitTask(
  ws: Workspace,
  swarm: Swarm,
  id: string,
  forMs: number,
  is: (task: LiveTask) => boolean,
): Promise<LiveTask | null> {
  for (const began = performance.now(); ; await sleep(POLL_MS, undefined, { signal: ws.signal })) {
    // The managers may be electing a leader.
    const seen = await observeStack(swarm, { id }, new Set()).catch((error: unknown) => failureIn(error) && null);
    const task = seen?.tasks.find(hasEnded) ?? seen?.tasks[0] ?? null;
    if (
      (task !== null && is(task)) ||
      performance.now() - began > (seen !== null && !task?.NodeID ? WAIT_MS.node : forMs)
    )
      return task;
  }
}

async function attend(
  ws: Workspace,
  swarm: Swarm,
  id: string,
  { Spec }: LiveService,
  request: ExecRequest,
  streams: TerminalStreams,
): Promise<number> {
  const isAttached = request.interactive || request.tty;
  const task = await awaitTask(ws, swarm, id, WAIT_MS.start, (one) => hasEnded(one) || one.Status.State === 'running');
  const node = (await readNodeNames(swarm)).names.get(task?.NodeID ?? '');
  const { State, Err = '', ContainerStatus } = task?.Status ?? {};
  const hasRun = State === 'running' || (!isAttached && (State === 'complete' || Err.includes('non-zero exit')));
  if (node === undefined || !hasRun) {
    const context = { node, constraints: task?.Spec.Placement?.Constraints ?? [], signal: ws.signal };
    const lines = await diagnose(swarm, { service: Spec.Name, reason: 'cannot start a one-off task', task }, context);
    throw new BeltError('failed', lines.join('\n  '), {
      hint: isAttached ? '-i and -t require sh in the image.' : cmd`belt service ls`,
    });
  }
  const container = { node, path: `/containers/${encodeURIComponent(ContainerStatus?.ContainerID ?? '')}` };
  if (isAttached)
    return execInContainer(
      ws,
      swarm,
      container,
      { ...request, command: await fullCommand(swarm, container, Spec, request.command) },
      streams,
    );
  const log = await openEngineStream(swarm, node, `${container.path}/logs?stdout=1&stderr=1&follow=1`, {
    signal: ws.signal,
    idleMs: 0,
  });
  log.socket.setKeepAlive(true, WAIT_MS.node);
  try {
    for await (const [stream, piece] of demultiplex(log, false))
      if (!streams[stream].write(piece)) await once(streams[stream], 'drain', { signal: ws.signal });
  } catch (error) {
    throw engineFailure(node, error, ws.signal);
  }
  const { Status } = (await awaitTask(ws, swarm, id, WAIT_MS.exit, hasEnded)) ?? {};
  if (Status?.State === 'complete') return 0;
  if (Status?.State === 'failed' && Status.ContainerStatus?.ExitCode) return Status.ContainerStatus.ExitCode;
  throw new BeltError('outcome_unknown', `The one-off task on ${node} reported no exit code`, { machine: node });
}

/** The command with the entrypoint that a container of the service would put before it. */
async function fullCommand(
  swarm: Swarm,
  { node, path }: Pick<ServiceContainer, 'node' | 'path'>,
  { TaskTemplate: { ContainerSpec } }: LiveSpec,
  command: readonly string[],
): Promise<string[]> {
  const entrypoint = v.parse(Words, ContainerSpec['Command']);
  const args = command.length > 0 ? command : v.parse(Words, ContainerSpec['Args']);
  if (entrypoint.length > 0) return [...entrypoint, ...args];
  const get = (to: string): Promise<unknown> =>
    swarm.engineOn(swarm.endpoint(node), { method: 'GET', path: `${to}/json` });
  const container = v.parse(v.object({ Image: v.string() }), await get(path));
  const { Config } = v.parse(Image, await get(`/images/${encodeURIComponent(container.Image)}`));
  return [...Config.Entrypoint, ...(args.length > 0 ? args : Config.Cmd)];
}
