/**
 * Restores a copy that was saved without a pause. Its files go into a volume of their own, which stays. A temporary copy
 * of the service, without networks or ports, starts on empty volumes and runs `belt.backup.load`. The result is staged
 * like any other backup, so the service's data changes only after a successful load.
 */
import * as v from 'valibot';
import { hash } from 'node:crypto';
import { ApiTask, ContainerServiceSpec, filtered, type ApiMount } from '../../../planning/docker/objects.ts';
import { BeltError, cmd, failureIn } from '../../../errors.ts';
import { LOAD_LABEL, type CopyUse } from '../../../planning/volumes/consistency.ts';
import { commandLimitMs } from '../../../swarm/volumes/dumps.ts';
import { createService } from '../../../swarm/services/service-update.ts';
import { formatCommand, type Command } from '../../../hint.ts';
import { hasEnded } from '../../../planning/docker/health.ts';
import { holdsData, prepareData } from '../../../swarm/backups/node-data.ts';
import { loadedName, loaderMounts, unpausedName } from '../../../planning/stacks/dump-mounts.ts';
import { lookFor } from '../../../concurrency/poll.ts';
import { mountsOf } from '../../../planning/stacks/anonymous.ts';
import { oneOffSpec } from '../../services/run-task.ts';
import { optionalLogin } from '../../stacks/render-stack.ts';
import { quoteMachine } from '../../../swarm/client/agent-errors.ts';
import { readList } from '../../../swarm/stacks/read-stack.ts';
import { renderShell } from '../../../files/template.ts';
import { serviceData } from '../../../planning/volumes/service-data.ts';
import { wantedReplicas } from '../../../planning/volumes/stopped.ts';
import { withContainer } from '../../../planning/stacks/specification.ts';
import { withOriginalMounts } from '../../../planning/volumes/copied-mounts.ts';
import type { DataSource } from './restore-copy.ts';
import type { EngineClient } from '../../../swarm/tasks/read-workload.ts';
import type { LiveSpec } from '../../../planning/stacks/live.ts';
import type { NodeVolumes } from '../../../swarm/volumes/node-volumes.ts';
import type { Service } from '../../../planning/tasks/workload.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';

export interface LoadContext {
  readonly ws: WorkspaceView;
  readonly engine: EngineClient;
  /** The placement constraints that select the node. */
  readonly constraintsFor: (node: string) => Promise<string[]>;
}

interface Load extends LoadContext {
  readonly name: string;
  readonly backup: DataSource;
  readonly service: Service;
  readonly node: NodeVolumes;
  readonly report: (note: string) => void;
}

/** How long the task may take to get its image. */
const STARTING = { forMs: 600_000, everyMs: 500 } as const;
/** What the node may take to start and stop the container, ms. */
const GRACE_MS = 600_000;

const script = (): string => renderShell('volumes/dump.sh') + renderShell('volumes/load.sh');

export function loadContext(ws: WorkspaceView, swarm: Swarm): LoadContext {
  const constraintsFor = async (node: string): Promise<string[]> => {
    const row = (await swarm.cluster('cluster.nodes', {})).nodes.find(({ name }) => name === node);
    if (row?.dockerId != null && row.availability === 'active') return [`node.id==${row.dockerId}`];
    throw new BeltError('refused', `${node} takes no tasks. Run ${formatCommand(cmd`belt swarm activate ${node}`)}`);
  };
  return { ws, engine: (request) => swarm.engine(request), constraintsFor };
}

/** Puts the saved files into a disposable volume that no service mounts, and returns its name. */
export async function keepBeside(
  node: NodeVolumes,
  name: string,
  backup: DataSource,
  report: (note: string) => void,
): Promise<string> {
  const source = unpausedName(name, backup.savedAt);
  if (await holdsData(node, source)) return source;

  await backup.stage(node, report, source, { 'belt.data': 'disposable' });
  await node.activate(source);
  return source;
}

const restoreCommand = ({ command }: DataSource, node: string, ...flags: string[]): Command =>
  cmd`belt ${[...command, '--node', node, '--overwrite', ...flags]}`;

const acceptAdvice = (backup: DataSource, node: string): string =>
  `To use the files as they are, run ${formatCommand(restoreCommand(backup, node, '--accept-unpaused'))}.`;

/** The error for a copy whose files are in the volume `kept`, and that no service may start on. */
export function heldCopyError(why: string, backup: DataSource, node: string, kept: string): BeltError {
  return new BeltError('partly', `${why} The files are in volume ${kept} on ${node}. ${acceptAdvice(backup, node)}`, {
    machine: node,
  });
}

/** The backup as `use` allows it. Its `stage` loads the dump, or throws `partly` for a copy that is held. */
export function usableSource(context: LoadContext, name: string, backup: DataSource, use: CopyUse): DataSource {
  if (use.action === 'files') {
    if (use.warning !== null) context.ws.tell('volume_backup', use.warning);
    return backup;
  }

  // The labels that judge an older backup also cover the single files of a service, which no load can fill.
  if (use.action === 'load' && backup.isFile) return backup;

  const stage: DataSource['stage'] = async (node, report, into = backup.source) => {
    const kept = await keepBeside(node, name, backup, report);
    if (use.action === 'hold') throw heldCopyError(use.why, backup, node.name, kept);

    await stageLoaded({ ...context, name, backup, service: use.service, node, report }, into).catch(
      (cause: unknown) => {
        const { code, message } = failureIn(cause);
        const effect = `Nothing was replaced, and the saved files are in volume ${kept}. ${acceptAdvice(backup, node.name)}`;
        throw new BeltError(code, `${message.replace(/\.$/, '')}. ${effect}`, {
          cause,
          machine: node.name,
          hint: { commands: [restoreCommand(backup, node.name)], text: 'Fix the cause first.', verbatim: true },
        });
      },
    );
    context.ws.tell(
      'data_kept',
      `Loaded the dump of service ${use.service.name}. The saved files stay in volume ${kept} on ${node.name}.`,
    );
  };
  return { ...backup, stage };
}

/** One load fills all volumes of a service, so the restore of another one may have left this result. */
async function stageLoaded(load: Load, into: string): Promise<void> {
  const { name, backup, node, report } = load;
  const words = ['take_loaded', loadedName(name), String(backup.savedAt), into];
  const take = async (): Promise<string> => (await node.run(`stage ${name}`, words, { script: script() })).trim();

  await prepareData(node, { source: into, kb: 0, labels: backup.labels, isFile: false });
  let outcome = await take();
  if (outcome === '') {
    await runLoad(load);
    outcome = await take();
  }

  if (outcome === 'unused') await backup.stage(node, report, into);
  else if (outcome !== 'taken') throw new BeltError('failed', `Service ${load.service.name} does not write to ${name}`);
}

/** The service's specification, with the names that the task of the restored data mounts. */
async function readSpec({ engine, service, name, backup }: Load): Promise<LiveSpec> {
  const answer = await engine({ method: 'GET', path: `/services/${encodeURIComponent(service.id)}`, exact: true });
  const { Spec } = v.parse(v.object({ Spec: ContainerServiceSpec }), answer);
  if (backup.mount) {
    const { target } = backup.mount;
    const others = mountsOf(Spec).filter(({ Target }) => Target !== target);
    return withContainer(Spec, { Mounts: [...others, { Type: 'volume', Source: name, Target: target }] });
  }

  const slots = Array.from({ length: wantedReplicas(service) || 1 }, (_, at) => String(at + 1));
  const specs = slots.map((slot) => withOriginalMounts(Spec, { ...service, slot }));
  return specs.find((spec) => mountsOf(spec).some(({ Source }) => Source === name)) ?? Spec;
}

async function runLoad(load: Load): Promise<void> {
  const { ws, engine, name, backup, service, node, report } = load;
  const limitMs = commandLimitMs(service.name, service.labels['belt.backup.timeout']);
  const spec = await readSpec(load);

  const copies = new Map<string, string>();
  for (const { source } of serviceData(spec)) {
    const saved = source === name ? backup : backup.sibling?.(source ?? '');
    if (source !== null && saved?.isFile === false) copies.set(source, await keepBeside(node, source, saved, report));
  }
  const loader = loaderSpec(spec, loaderMounts(spec, copies), node.name, await load.constraintsFor(node.name));
  const remove = (): Promise<unknown> => engine({ method: 'DELETE', path: `/services/${loader.Name}` });

  // An interrupted load leaves its service behind. If that cannot be removed, the creation reports the conflict.
  await remove().catch(failureIn);
  for (const [source, copy] of copies)
    await node.run('create an empty volume', ['prepare_load', loadedName(source), copy], { script: script() });

  report(`loading the dump of ${service.name}`);
  const id = await createService({ engine }, loader, await optionalLogin(ws, spec.TaskTemplate.ContainerSpec.Image));
  try {
    await awaitContainer(load, id);
    const command = [id, service.labels[LOAD_LABEL] ?? '', String(Math.ceil(limitMs / 1000))];
    const words = ['load_dump', ...command, String(backup.savedAt), ...[...copies.keys()].map(loadedName)];
    const options = { script: script(), timeoutMs: limitMs + GRACE_MS };
    if ((await node.run(`load the dump of service ${service.name}`, words, options)).includes('unchecked'))
      ws.tell(
        'volume_backup',
        `The shell of service ${service.name} lacks pipefail, so its load may have failed unnoticed.`,
      );
  } finally {
    await remove().catch(() =>
      ws.tell('left_behind', `Failed to remove the task of the load. Run: belt docker service rm ${loader.Name}`),
    );
  }
}

function loaderSpec(spec: LiveSpec, Mounts: ApiMount[], node: string, Constraints: string[]): LiveSpec {
  const { Healthcheck, Hostname } = spec.TaskTemplate.ContainerSpec;
  const name = `${spec.Name.slice(0, 48)}-load-${hash('sha256', `${spec.Name} ${node}`).slice(0, 8)}`;
  const job = withContainer(oneOffSpec(spec, name, { command: [], interactive: false, tty: false, user: undefined }), {
    Mounts,
    Hostname,
    // The check shows when the server is ready, but must not end a load that keeps the server busy.
    Healthcheck: { ...(Healthcheck as object), Retries: 1_000_000 },
  });
  return {
    ...job,
    Labels: { ...job.Labels, 'belt.data': 'disposable' },
    TaskTemplate: { ...job.TaskTemplate, Networks: [], Placement: { Constraints } },
  };
}

async function awaitContainer({ ws, engine, service }: Load, id: string): Promise<void> {
  const find = async (): Promise<ApiTask | null> => {
    const tasks = await readList({ engine }, filtered('/tasks', { service: [id] }), ApiTask);
    return tasks.find((one) => hasEnded(one) || ['starting', 'running'].includes(one.Status.State)) ?? null;
  };
  const task = await lookFor(find, STARTING, ws.signal);
  const subject = `The task that loads the dump of service ${service.name} did not start`;
  if (task === null) throw new BeltError('timeout', subject);
  if (hasEnded(task) && !task.Status.ContainerStatus?.ContainerID)
    throw new BeltError('failed', `${subject}. ${quoteMachine('Docker', task.Status.Err)}`);
}
