/** Swarm's orchestrator, scheduler and task runner. Like Swarm, it knows nothing about data. */
import { isDeepStrictEqual } from 'node:util';

import { hostPortsOf } from '../../../src/planning/stacks/rollout.ts';
import { clock } from '../runtime/clock.ts';
import { lacksDevice, createContainer, removeContainer } from './disks.ts';
import { checkOrder, checkOverlap } from '../releases.ts';

const RESTART_DELAY_MS = 5_000;
const MONITOR_MS = 5_000;
const STOP_MS = 1_500;
const TASK_HISTORY = 5;

const ENDED = new Set(['complete', 'failed', 'rejected', 'shutdown']);
const hasEnded = ({ Status }) => ENDED.has(Status.State);
const isWanted = ({ DesiredState }) => DesiredState === 'running' || DesiredState === 'ready';
const isUp = (node) => node?.Status.State === 'ready';
const acceptsTasks = (node) => isUp(node) && node.Spec.Availability === 'active';
const keepsTasks = (node) => isUp(node) && node.Spec.Availability !== 'drain';
const nodeOf = (world, { NodeID }) => world.docker.nodes.find(({ ID }) => ID === NodeID);
const slotOf = (task) => task.Slot ?? task.NodeID;

function matches(node, { Placement }) {
  return (Placement?.Constraints ?? []).every((constraint) => {
    const [, key, operator, value] = /^\s*(\S+?)\s*(==|!=)\s*(.*)$/.exec(constraint);
    const facts = { 'node.id': node.ID, 'node.hostname': node.Description.Hostname, 'node.role': node.Spec.Role };
    return ((facts[key] ?? node.Spec.Labels[key.slice('node.labels.'.length)]) === value) === (operator === '==');
  });
}

function setState(world, task, State, more) {
  const { ContainerStatus } = task.Status;
  task.Status = { Timestamp: world.touch(task).UpdatedAt, State, Message: State, ContainerStatus, ...more };
}

function setDesired(world, task, state) {
  world.touch(task).DesiredState = state;
}

/** `hidden` has what Swarm stores but the API does not return. */
function createTask(world, service, slot, delayMs = 0) {
  const task = {
    ID: world.id(),
    ServiceID: service.ID,
    Labels: {},
    Spec: service.Spec.TaskTemplate,
    ...(service.Spec.Mode.Global ? { NodeID: slot } : { Slot: slot }),
    JobIteration: service.JobStatus?.JobIteration,
    DesiredState: 'ready',
    Status: {},
    hidden: {
      specVersion: service.hidden.specVersion,
      startAt: clock.now + delayMs,
      hostPorts: hostPortsOf(service.Spec),
    },
  };
  setState(world, task, 'pending');
  world.docker.tasks.push(task);
  if (delayMs > 0) world.wakeIn(delayMs);
}

/** A change of the placement alone does not replace a task whose node still matches. */
function isOutdated(world, task, { Spec: { TaskTemplate }, hidden }) {
  if (task.hidden.specVersion === hidden.specVersion || isDeepStrictEqual(task.Spec, TaskTemplate)) return false;
  const node = nodeOf(world, task);
  return !(
    node &&
    matches(node, TaskTemplate) &&
    isDeepStrictEqual({ ...task.Spec, Placement: null }, { ...TaskTemplate, Placement: null })
  );
}

function setUpdate(world, service, State) {
  const { UpdatedAt } = world.touch(service);
  service.UpdateStatus = { StartedAt: UpdatedAt, ...service.UpdateStatus, State, Message: `update ${State}` };
  if (State === 'completed') service.UpdateStatus.CompletedAt = UpdatedAt;
}

/** Fills a free slot at once, which Swarm does only after an election. Like Swarm, it ignores the state of nodes. */
function reconcileJob(world, service) {
  const { Mode, TaskTemplate } = service.Spec;
  const own = () => world.docker.tasks.filter(({ ServiceID }) => ServiceID === service.ID).filter(isWanted);
  const isCurrent = (task) => task.JobIteration.Index === service.JobStatus.JobIteration.Index;
  for (const task of own()) {
    if (!isCurrent(task) && !hasEnded(task)) setDesired(world, task, 'remove');
    if (!isCurrent(task) || !hasEnded(task) || task.Status.State === 'complete') continue;
    setDesired(world, task, 'shutdown');
    const { Condition, Delay = RESTART_DELAY_MS * 1e6 } = TaskTemplate.RestartPolicy ?? {};
    if (Condition !== 'none') createTask(world, service, 0, Delay / 1e6);
  }
  if (Mode.ReplicatedJob.TotalCompletions > 0 && !own().some(isCurrent)) createTask(world, service, 0);
}

/** Scaling down removes the tasks without a node first, and then those on the nodes with the most. */
function slotsFor(replicas, tasks) {
  const ranked = [...Map.groupBy(tasks, ({ NodeID }) => NodeID)]
    .flatMap(([node, own]) => own.map(({ Slot }, at) => ({ Slot, rank: node ? at : tasks.length })))
    .toSorted((a, b) => a.rank - b.rank);
  const slots = new Set(ranked.slice(0, replicas).map(({ Slot }) => Slot));
  for (let slot = 1; slots.size < replicas; slot += 1) slots.add(slot);
  return [...slots];
}

/**
 * After a change of ports, Swarm updates the service a second time. That deletes the tasks of removed slots at once,
 * while their containers keep their host ports until they have stopped.
 */
function forget(world, task) {
  world.docker.tasks = world.docker.tasks.filter((other) => other !== task);
  const container = world.machines.flatMap(({ containers }) => containers).find((one) => one.task === task.ID);
  const graceMs = task.Spec.ContainerSpec.StopGracePeriod / 1e6;
  if (container?.state !== 'running' || !graceMs) return;

  container.orphan = { stopsAt: clock.now + graceMs, hostPorts: task.hidden.hostPorts };
  world.wakeIn(graceMs);
}

const isOrphanRunning = ({ orphan }) => orphan !== undefined && clock.now < orphan.stopsAt;
const isPortAllocated = ({ containers }, { hidden }) =>
  containers.some(
    (one) => isOrphanRunning(one) && one.orphan.hostPorts.some((port) => hidden.hostPorts?.includes(port)),
  );

function reconcile(world, service) {
  if (service.JobStatus) return reconcileJob(world, service);
  const { Mode, TaskTemplate, UpdateConfig } = service.Spec;
  const own = () => world.docker.tasks.filter(({ ServiceID }) => ServiceID === service.ID);
  const slots = Mode.Global
    ? world.docker.nodes.filter((node) => keepsTasks(node) && matches(node, TaskTemplate)).map(({ ID }) => ID)
    : slotsFor(Mode.Replicated.Replicas, own().filter(isWanted));
  for (const task of own().filter(isWanted)) {
    const node = nodeOf(world, task);
    if (!slots.includes(slotOf(task))) {
      setDesired(world, task, Mode.Global ? 'shutdown' : 'remove');
      if (!Mode.Global && task.hidden.hostPorts?.length > hostPortsOf(service.Spec).length) forget(world, task);
    } else if (hasEnded(task) || (task.NodeID && !keepsTasks(node))) {
      const isNew = task.hidden.specVersion === service.hidden.specVersion;
      if (
        hasEnded(task) &&
        isNew &&
        service.UpdateStatus?.State === 'updating' &&
        UpdateConfig?.FailureAction !== 'continue'
      )
        setUpdate(world, service, 'paused');
      setDesired(world, task, 'shutdown');
      createTask(world, service, slotOf(task), node?.Spec.Availability === 'drain' ? 0 : RESTART_DELAY_MS);
    }
  }
  for (const slot of slots) {
    const tasks = own().filter((task) => slotOf(task) === slot);
    if (!tasks.some(isWanted)) createTask(world, service, slot);
    for (const task of tasks.slice(0, -TASK_HISTORY)) if (hasEnded(task)) setDesired(world, task, 'remove');
  }
  update(world, service, own().filter(isWanted));
}

/** Replaces outdated tasks one at a time, stopping each before its replacement starts. */
function update(world, service, tasks) {
  const state = service.UpdateStatus?.State;
  if (state === 'paused') return;
  const outdated = tasks.filter((task) => isOutdated(world, task, service));
  if (state === 'updating' && tasks.some((task) => !outdated.includes(task) && task.Status.State !== 'running')) return;
  if (outdated.length > 0) {
    checkOverlap(world, outdated[0], service);
    setUpdate(world, service, 'updating');
    setDesired(world, outdated[0], 'shutdown');
    createTask(world, service, slotOf(outdated[0]));
  } else if (state === 'updating') {
    const monitorMs = service.Spec.UpdateConfig?.Monitor / 1e6 || MONITOR_MS;
    const leftMs = Math.max(...tasks.map(({ Status }) => Date.parse(Status.Timestamp))) + monitorMs - clock.now;
    if (leftMs > 0) world.wakeIn(leftMs);
    else setUpdate(world, service, 'completed');
  }
}

/** Spreads by the service's tasks, then by all tasks, then by chance. */
function schedule(world, task, service) {
  const { nodes, tasks } = world.docker;
  const on = ({ ID }) => tasks.filter((other) => other !== task && other.NodeID === ID && isWanted(other));
  const replicas = (node) => on(node).filter(({ ServiceID }) => ServiceID === service.ID).length;
  // A task holds its reservations and host ports until it has ended, also while it is stopping.
  const holders = ({ ID }) =>
    tasks.filter(
      (other) => other !== task && other.NodeID === ID && other.Status.State !== 'pending' && !hasEnded(other),
    );
  const hasPort = (node) =>
    holders(node).some(({ hidden }) => hidden.hostPorts?.some((port) => task.hidden.hostPorts?.includes(port)));
  const reserved = (all) => all.reduce((sum, { Spec }) => sum + (Spec.Resources?.Reservations?.MemoryBytes ?? 0), 0);
  const [best] = nodes
    .filter((node) => acceptsTasks(node) && matches(node, task.Spec) && (task.NodeID ?? node.ID) === node.ID)
    .filter((node) => replicas(node) < (task.Spec.Placement?.MaxReplicas || Infinity))
    .filter((node) => !hasPort(node) && reserved([task, ...holders(node)]) <= node.Description.Resources.MemoryBytes)
    .map((node) => ({ node, load: replicas(node) * 100 + on(node).length + world.random.next() }))
    .toSorted((a, b) => a.load - b.load);
  if (best !== undefined) {
    task.NodeID = best.node.ID;
    setState(world, task, 'assigned');
  } else if (!task.Status.Err)
    setState(world, task, 'pending', {
      Err: `no suitable node (scheduling constraints not satisfied on ${nodes.length} nodes)`,
    });
}

/** A container finishes its requests before it exits. One with a grace period uses all of it. */
function isStillStopping(world, container, { Spec }) {
  const graceMs = Spec.ContainerSpec.StopGracePeriod / 1e6;
  if ((!world.isHarsh && !graceMs) || container.isJob) return false;
  container.stopsAt ??= clock.now + (graceMs || STOP_MS);
  world.wake();
  if (clock.now < container.stopsAt) return true;
  world.serveClients(1);
  return false;
}

/** Takes a task one state further on its node. */
function advance(world, machine, task, service) {
  const container = machine.containers.find((one) => one.task === task.ID);
  const exited = (ExitCode) => container && { ContainerStatus: { ContainerID: container.id, PID: 0, ExitCode } };
  const { State } = task.Status;
  if (!isWanted(task)) {
    if (container?.state === 'running' && isStillStopping(world, container, task)) return;
    if (container) container.state = 'exited';
    if (!hasEnded(task)) setState(world, task, 'shutdown', exited(0));
  } else if (State === 'assigned' && container?.state === 'running') {
    // A restored state can be older than the container. Docker then adopts the container that has the task's name.
    setState(world, task, 'running', exited(0));
  } else if (State === 'assigned' && world.state.interruptions > 0) {
    world.state.interruptions -= 1;
    setState(world, task, 'rejected', { Err: 'failed to read config content: context canceled' });
  } else if (State === 'assigned') {
    const Err = createContainer(world, machine, task, service);
    setState(world, task, Err ? 'rejected' : 'ready', { Err });
  } else if (hasEnded(task) || State === 'accepted') return;
  else if (container === undefined || container.state === 'exited') {
    const code = container?.exitCode ?? 1;
    setState(world, task, 'failed', { Err: `task: non-zero exit (${code})`, ...exited(code) });
  } else if (State === 'ready' && task.DesiredState === 'running' && isPortAllocated(machine, task)) {
    container.state = 'exited';
    setState(world, task, 'failed', { Err: 'starting container failed: port is already allocated', ...exited(128) });
  } else if (State === 'ready' && task.DesiredState === 'running') {
    container.state = container.env.includes('CRASH=1') || lacksDevice(machine, container) ? 'exited' : 'running';
    container.startedAt = clock.now;
    if (container.service.includes('-load-')) return setState(world, task, 'running', exited(0));
    world.logs?.started(machine, container);
    if (container.state === 'running') world.observer.started(machine, container);
    setState(world, task, 'running', exited(0));
    checkOrder(world, task, container);
    if (!container.isJob) return;
    task.hidden.endsAt = clock.now + 1000 * (/SECONDS=(\d+)/.exec(container.env)?.[1] ?? 1);
    world.wakeIn(task.hidden.endsAt - clock.now);
  } else if (clock.now >= task.hidden.endsAt) {
    container.state = 'exited';
    world.observer.completed(machine, container);
    world.state.migrated = [...(world.state.migrated ?? []), ...container.env];
    setState(world, task, 'complete', exited(0));
  }
}

/** Rejects the tasks whose constraints a changed node no longer meets. */
export function enforceConstraints(world, node) {
  if (node.Spec.Availability !== 'active') return;
  for (const task of world.docker.tasks) {
    const service = world.docker.services.find(({ ID }) => ID === task.ServiceID);
    if (
      task.NodeID === node.ID &&
      isWanted(task) &&
      task.Status.State !== 'complete' &&
      service &&
      !matches(node, service.Spec.TaskTemplate)
    )
      setState(world, task, 'rejected', { Err: 'assigned node no longer meets constraints' });
  }
}

export function orchestrate(world) {
  const { docker } = world;
  for (const service of docker.services) reconcile(world, service);
  for (const task of docker.tasks) {
    const service = docker.services.find(({ ID }) => ID === task.ServiceID);
    if (service === undefined) task.DesiredState = 'remove';
    const precedes = (other) =>
      other.ServiceID === task.ServiceID &&
      slotOf(other) === slotOf(task) &&
      other.Status.State === 'running' &&
      isUp(nodeOf(world, other));
    if (task.DesiredState === 'ready' && clock.now >= task.hidden.startAt && !docker.tasks.some(precedes))
      setDesired(world, task, 'running');
    const machine = world.machines.find(({ dockerId, isOn }) => isOn && dockerId === task.NodeID);
    if (task.Status.State !== 'pending') {
      if (machine && isUp(nodeOf(world, task))) advance(world, machine, task, service);
    } else if (isWanted(task)) schedule(world, task, service);
    else setState(world, task, 'shutdown');
  }
  docker.tasks = docker.tasks.filter(
    (task) =>
      !(task.DesiredState === 'remove' && hasEnded(task)) && (!task.NodeID || isWanted(task) || nodeOf(world, task)),
  );
  const known = new Set(docker.tasks.map(({ ID }) => ID));
  // No manager reaches the engine of a machine that a relocation has replaced.
  const isReplaced = ({ wasInLostRegion, dockerId }) =>
    wasInLostRegion && !docker.nodes.some(({ ID }) => ID === dockerId);
  for (const machine of world.machines.filter((one) => one.isOn && !isReplaced(one)))
    for (const container of machine.containers)
      if (!container.isStandalone && !known.has(container.task) && !isOrphanRunning(container))
        removeContainer(machine, container, { withVolumes: true });
}
