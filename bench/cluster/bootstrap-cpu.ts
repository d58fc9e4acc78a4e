/** The CPU time that a bootstrap costs a machine, by its container's own counter. */
import { machine as architecture } from 'node:os';
import Docker from 'dockerode';

import { runtimeArchive } from '../../src/bootstrap/runtime.ts';
import { bootedMachines } from './peers.ts';
import type { Project, Timing } from './project.ts';

const FLOOR = `cd /opt && /usr/lib/apt/apt-helper cat-file floor.zst >floor && sha256sum floor &&
  chmod +x floor && ./floor -e 0`;

/** Returns the floor and the bootstrap, each as the mean of all machines. One of them also serves the runtime. */
export async function bootstrapCpu(project: Project): Promise<readonly [Timing, Timing]> {
  const hosts = await bootedMachines(project);
  const docker = new Docker();
  const counters = (): Promise<number[]> =>
    Promise.all(
      hosts.map(async ({ id }) => {
        const stats = await docker.getContainer(id).stats({ stream: false, 'one-shot': true });
        return stats.cpu_stats.cpu_usage.total_usage / 1e9;
      }),
    );
  const measure = async (act: () => Promise<unknown>): Promise<Timing> => {
    const before = await counters();
    await act();
    const used = (await counters()).map((after, at) => after - (before[at] ?? 0));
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
