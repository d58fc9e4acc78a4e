/**
 * Measures `form` and `join` through the CLI. belt creates the managers on `local`. Thousands of worker agents share a
 * few processes, and each has its own address, port and files, as after bootstrap.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { exportKey } from '../../src/certs/authority.ts';
import type { ClusterState } from '../../src/state/state.ts';
import { decodeState, encodeState } from '../../src/state/state-file.ts';
import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';
import { commandLine } from '../../test/clouds/command-line.ts';
import { HOST } from '../../test/lab/namespaces.ts';
import { Harness } from '../../test/swarm-agent/node/harness.ts';
import { Host, hostProgram, type Machine } from '../scale/fleet.ts';
import { beltAt, type Cost, measureCommand, PROGRAM, row, formatCost } from './measure-command.ts';

export interface LiveOptions {
  readonly workers: number;
  /** The number of processes that the worker agents share. */
  readonly hosts: number;
  /** Join the workers with `belt apply` instead of `belt swarm join`. */
  readonly applies: boolean;
  /** The build that runs the commands and the managers. */
  readonly cli?: string;
}

/** Returns a worker's address outside the range of `local`, which uses 127.1 to 127.254. */
const addressOf = (number: number): string => `127.255.${1 + Math.floor(number / 250)}.${1 + (number % 250)}`;

function readState(home: string): ClusterState {
  const file = path.join(home, 'state.json');
  return decodeState(readFileSync(file, 'utf8'), file);
}

function clusterFile(workers: number): string {
  const managers = { role: 'manager', topology: '5/3', regions: ['a', 'b', 'c'], size: '512mb', names: 'mg[0:4]' };
  const nodes = { count: workers, regions: ['a'], size: '512mb', names: `node[1:${workers}]` };
  return JSON.stringify({ cluster: 'default', groups: { managers, nodes } });
}

/** Records the machines as if `create` and `bootstrap` had run in this folder. */
function recordMachines(home: string, machines: readonly Machine[]): void {
  const file = path.join(home, 'state.json');
  const state = readState(home);
  const [template] = Object.values(state.machines);
  if (template === undefined) throw new Error('there are no managers');
  for (const { name, endpoint } of machines) {
    const publicIpv4 = endpoint.address.replace(/:.*/, '');
    state.machines[name] ??= { ...template, name, id: name, publicIpv4, privateIpv4: publicIpv4 };
  }
  writeFileSync(file, encodeState(state));
  agentCacheIn(home).learnAgents(machines.map(({ name }) => ({ machine: name, key: '0'.repeat(64), expires: null })));
}

/** Returns the cost of the command that joins the workers. */
export async function measureJoin({ workers, hosts, applies, cli = PROGRAM }: LiveOptions): Promise<Cost> {
  const memoryDir = mkdtempSync('/dev/shm/belt-lines-');
  const project = commandLine('driver: local\n', { BELT_LOCAL_HOME: path.join(memoryDir, 'local') });
  const harness = new Harness();
  const running: Host[] = [];
  const run = async (command: string): Promise<Cost> => {
    const cost = await measureCommand(beltAt(cli, ...command.split(' ')), { cwd: project.folder, env: project.env });
    row('agents', command, ...formatCost(cost), '');
    return cost;
  };
  try {
    // belt reuses an existing CA.
    const home = path.join(project.folder, '.belt/default');
    mkdirSync(home, { recursive: true, mode: 0o700 });
    writeFileSync(path.join(home, 'ca.key'), exportKey(harness.ca), { mode: 0o600 });
    writeFileSync(path.join(home, 'ca.crt'), harness.ca.certificate);
    await run('create 512mb mg[0:4] --region a,b,c --yes');
    await run('swarm form 5/3 mg[0:4]');
    // `apply` replaces machines that the driver does not list.
    if (applies) await run(`create 512mb node[1:${workers}] --region a --yes`);
    const created = readState(home).machines;
    const program = await hostProgram(memoryDir);
    const perHost = Math.ceil(workers / hosts);
    for (let from = 0; from < workers; from += perHost) {
      const machines: Machine[] = [];
      for (let number = from; number < Math.min(workers, from + perHost); number += 1) {
        const name = `node${number + 1}`;
        const address = `${created[name]?.publicIpv4 ?? addressOf(number)}:2378`;
        await harness.machine(name, { start: false, root: memoryDir, address });
        machines.push({
          name,
          folder: path.join(memoryDir, name),
          datacenter: 0,
          endpoint: { machine: name, address },
        });
      }
      const host = new Host(`host${from}`, machines, program, HOST);
      running.push(host);
      await host.start('0.0.0-bench');
      recordMachines(home, machines);
    }
    if (applies) writeFileSync(path.join(project.folder, 'belt.cluster.yml'), clusterFile(workers));
    const joined = await run(applies ? 'apply --yes' : `swarm join mg0 node[1:${workers}]`);
    await run('swarm nodes');
    await run('swarm status');
    return joined;
  } finally {
    await project.belt('rm', 'mg[0:4]', ...(applies ? [`node[1:${workers}]`] : []), '--yes', '--force');
    for (const host of running) await host.kill();
    await harness.close();
    project.remove();
    rmSync(memoryDir, { recursive: true, force: true });
  }
}
