/** What containers print, and how an engine serves their logs and its events. */
import { clock } from '../runtime/clock.ts';

export const LOG_PREFIX = 'logs/';
const PRINT_MS = 13_000;
/** A run looks at the tasks up to this long before it reads the positions. */
const LISTING_MS = 15_000;

function frame({ at, text }) {
  const line = Buffer.from(`${new Date(at).toISOString().replace('Z', '000000Z')} ${text}\n`);
  return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, line.length]), line]);
}

export class Logs {
  /** Every container that has started: `{ machine, container, lines, rotated, isKnown }`. */
  tasks = [];
  #world;
  #count = 0;

  constructor(world) {
    this.#world = world;
    this.#printRegularly();
  }

  /** Two lines share each timestamp. */
  #print({ lines }) {
    lines.push({ at: clock.now, text: `line-${++this.#count}` }, { at: clock.now, text: `line-${++this.#count}` });
  }

  /** An isolated machine keeps running after its node or a service was removed, but those lines are not the cluster's. */
  #printRegularly() {
    const { belt, docker } = this.#world;
    const members = new Set(belt.nodes.map(({ id }) => id));
    const isOrphan = ({ machine, container }) =>
      machine.isIsolated && !docker.services.some(({ Spec }) => Spec.Name === container.service);

    for (const task of this.tasks.filter((one) => members.has(one.machine.nodeId) && !isOrphan(one)))
      if (task.container.state === 'running' && task.machine.containers.includes(task.container)) this.#print(task);
    clock.after(PRINT_MS, () => this.#printRegularly());
  }

  started(machine, container) {
    this.tasks.push({ machine, container, lines: [], rotated: 0, isKnown: false });
    this.#print(this.tasks.at(-1));
  }

  rotate() {
    for (const task of this.tasks) if (task.container.state === 'running') task.rotated = task.lines.length - 2;
  }

  /** Whether the managers list the task, with its service and its node. */
  isListed({ machine, container }) {
    const { docker, belt } = this.#world;
    const task = docker.tasks.find(({ ID }) => ID === container.task);
    return (
      task?.Status.ContainerStatus?.ContainerID === container.id &&
      docker.services.some(({ ID }) => ID === task.ServiceID) &&
      belt.nodes.some(({ dockerId }) => dockerId === task.NodeID && dockerId === machine.dockerId)
    );
  }

  /** Call this when a run has stored its positions. Marks the tasks that the managers or an engine could have named. */
  collected(readAt) {
    for (const task of this.tasks.filter(({ container }) => container.startedAt < readAt - LISTING_MS)) {
      const { machine, container } = task;
      const isMember = this.#world.belt.nodes.some(
        ({ id, joinedAt }) => id === machine.nodeId && Date.parse(joinedAt) < container.startedAt,
      );
      const hasEvent = isMember && machine.isOn && machine.changedAt < container.startedAt && !machine.wasCutOff;
      task.isKnown ||= hasEvent || this.isListed(task);
    }
  }

  /** Returns the body for `/events` or a container's log, or null if the container is gone. */
  serve(machine, url) {
    const query = new URLSearchParams(url.split('?')[1]);
    const time = (name) => Math.round(query.get(name) * 1000);
    const own = this.tasks.filter((task) => task.machine === machine);
    if (url.startsWith('/events'))
      return own
        .map(({ container }) => container)
        .filter(
          ({ startedAt }) => startedAt >= Math.max(time('since'), machine.changedAt) && startedAt <= time('until'),
        )
        .map(({ name }) => `${JSON.stringify({ Actor: { Attributes: { 'com.docker.swarm.task.name': name } } })}\n`)
        .join('');

    // `service run` would copy its lines to the simulator's own stdout.
    if (!query.has('timestamps')) return '';

    const container = machine.containers.find(({ id }) => url.includes(id));
    if (container === undefined) return null;
    const { lines = [], rotated } = own.find((task) => task.container === container) ?? {};
    const tail = lines.slice(rotated).slice(-query.get('tail') || 0);
    return Buffer.concat(tail.filter(({ at }) => at >= time('since')).map(frame));
  }
}
