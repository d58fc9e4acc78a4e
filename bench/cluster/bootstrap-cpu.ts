/** The CPU time that a bootstrap costs a machine, by its container's own counter. */
import { globSync, readFileSync } from 'node:fs';
import { machine as architecture } from 'node:os';

import { runtimeArchive } from '../../src/bootstrap/runtime.ts';
import { bootedMachines } from './peers.ts';
import type { Project, Timing } from './project.ts';

const FLOOR = `cd /opt && /usr/lib/apt/apt-helper cat-file floor.zst >floor && sha256sum floor &&
  chmod +x floor && ./floor -e 0`;

/** Reads the cgroup itself, because Docker's statistics report zero on some hosts with cgroup v1. */
function cpuSeconds(id: string): number {
  const place = `{docker/${id},system.slice/docker-${id}.scope}`;
  const [file] = globSync([`/sys/fs/cgroup/cpuacct/${place}/cpuacct.usage`, `/sys/fs/cgroup/${place}/cpu.stat`]);
  if (file === undefined) throw new Error(`The cgroup of container ${id} was not found`);
  return Number(/\d+/.exec(readFileSync(file, 'utf8'))) / (file.endsWith('.usage') ? 1e9 : 1e6);
}

/** Returns the floor and the bootstrap, each as the mean of all machines. */
export async function bootstrapCpu(project: Project): Promise<readonly [Timing, Timing]> {
  const hosts = await bootedMachines(project);
  const ids = await project.run('docker', ['inspect', '--format', '{{.Id}}', ...hosts.map(({ id }) => id)]);
  const counters = (): number[] => ids.trim().split('\n').map(cpuSeconds);
  const measure = async (act: () => Promise<unknown>): Promise<Timing> => {
    const before = counters();
    await act();
    const used = counters().map((after, at) => after - (before[at] ?? 0));
    const phases = Object.fromEntries(hosts.map(({ name }, at) => [name, used[at] ?? 0]));
    return { seconds: used.reduce((sum, one) => sum + one) / used.length, phases };
  };
  const belt = await measure(() => project.belt('bootstrap', ...hosts.map(({ name }) => name)));
  const archive = await runtimeArchive({ arch: architecture(), hasZstd: true });
  for (const { id } of hosts) {
    await project.run('docker', ['exec', id, 'systemctl', 'stop', 'belt-agent']);
    await project.run('docker', ['cp', archive.path, `${id}:/opt/floor.zst`]);
  }
  const floor = () => Promise.all(hosts.map(({ id }) => project.run('docker', ['exec', id, 'sh', '-c', FLOOR])));
  return [await measure(floor), belt];
}
