/** CPU and memory use, as the agents report it. `state.load` has each service's demand, in cores. */
import { clock } from '../runtime/clock.ts';

export const CORES = 2;
/** What a node uses besides its tasks, as a share of their CPU. */
export const OVERHEAD = 0.05;
const ROOT_DISK = '{mountpoint="/"}';
const MEMORY = { system: 200 * 2 ** 20, task: 50 * 2 ** 20 };

/** The cores that each running task gets, by ID. Requests are spread evenly, and a task can use one core. */
export function taskRates(world) {
  const running = world.running();
  const replicas = Map.groupBy(running, ({ service }) => service);
  const wanted = ({ service }) => Math.min(1, (world.state.load?.[service] ?? 0) / replicas.get(service).length);
  return new Map(
    [...Map.groupBy(running, ({ machine }) => machine).values()].flatMap((own) => {
      const share = Math.min(1, CORES / (1 + OVERHEAD) / own.reduce((sum, one) => sum + wanted(one), 0));
      return own.map((one) => [one.task, wanted(one) * share]);
    }),
  );
}

export function nodeMetrics(world, _params, machine) {
  if (world.state.lacksMetrics) return { text: '' };
  const rates = taskRates(world);
  machine.cpu ??= { at: clock.now, busy: 0, total: 0 };
  const { cpu } = machine;
  const seconds = (clock.now - cpu.at) / 1000;
  const tasks = machine.containers.filter(({ task }) => rates.has(task));
  for (const container of tasks) {
    container.cpuSeconds = (container.cpuSeconds ?? 0) + rates.get(container.task) * seconds;
    cpu.busy += rates.get(container.task) * seconds * (1 + OVERHEAD);
  }
  Object.assign(cpu, { at: clock.now, total: cpu.total + CORES * seconds });
  const labels = ({ service, task }) => `service="${service}",slot="${task}"`;
  const metrics = {
    node_time_seconds: [['', (clock.now + (machine.clockOffsetMs ?? 0)) / 1000]],
    belt_data_filesystem_info: [[ROOT_DISK, 1]],
    node_filesystem_size_bytes: [[ROOT_DISK, 20e9]],
    node_filesystem_free_bytes: [[ROOT_DISK, machine.isFull ? 0 : 15e9]],
    node_filesystem_avail_bytes: [[ROOT_DISK, machine.isFull ? 0 : 15e9]],
    node_cpu_seconds_total: Array.from({ length: CORES }, (_, core) => [
      [`{cpu="${core}",mode="user"}`, cpu.busy / CORES],
      [`{cpu="${core}",mode="idle"}`, (cpu.total - cpu.busy) / CORES],
    ]).flat(),
    node_memory_MemTotal_bytes: [['', 2 ** 30]],
    node_memory_MemAvailable_bytes: [['', Math.max(0, 2 ** 30 - MEMORY.system - tasks.length * MEMORY.task)]],
    belt_task_info: tasks.map((one) => [`{${labels(one)},task_id="${one.task}"}`, 1]),
    container_cpu_usage_seconds_total: tasks.map((one) => [`{${labels(one)}}`, one.cpuSeconds]),
    container_memory_working_set_bytes: tasks.map((one) => [`{${labels(one)}}`, MEMORY.task]),
  };
  const lines = Object.entries(metrics).flatMap(([name, samples]) => [
    `# HELP ${name} Simulated.`,
    `# TYPE ${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}`,
    ...samples.map(([own, value]) => `${name}${own} ${value}`),
  ]);
  return { text: `${lines.join('\n')}\n` };
}
