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
import { beltAt, type Cost, measured, PROGRAM, row, formatCost } from './measured.ts';

export interface LiveChoice {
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
function remember(home: string, machines: readonly Machine[]): void {
  const file = path.join(home, 'state.json');
  const state = readState(home);
  const [like] = Object.values(state.machines);
  if (like === undefined) throw new Error('there are no managers');
  for (const { name, endpoint } of machines) {
    const publicIpv4 = endpoint.address.replace(/:.*/, '');
    state.machines[name] ??= { ...like, name, id: name, publicIpv4, privateIpv4: publicIpv4 };
  }
  writeFileSync(file, encodeState(state));
  agentCacheIn(home).learnAgents(machines.map(({ name }) => ({ machine: name, key: '0'.repeat(64), expires: null })));
}

/** Returns the cost of the command that joins the workers. */
export async function liveLines({ workers, hosts, applies, cli = PROGRAM }: LiveChoice): Promise<Cost> {
  const memory = mkdtempSync('/dev/shm/belt-lines-');
  const line = commandLine('driver: local\n', { BELT_LOCAL_HOME: path.join(memory, 'local') });
  const harness = new Harness();
  const running: Host[] = [];
  const run = async (words: string): Promise<Cost> => {
    const cost = await measured(beltAt(cli, ...words.split(' ')), { cwd: line.folder, env: line.env });
    row('agents', words, ...formatCost(cost), '');
    return cost;
  };
  try {
    // belt reuses an existing CA.
    const home = path.join(line.folder, '.belt/default');
    mkdirSync(home, { recursive: true, mode: 0o700 });
    writeFileSync(path.join(home, 'ca.key'), exportKey(harness.ca), { mode: 0o600 });
    writeFileSync(path.join(home, 'ca.crt'), harness.ca.certificate);
    await run('create 512mb mg[0:4] --region a,b,c --yes');
    await run('swarm form 5/3 mg[0:4]');
    // `apply` replaces machines that the driver does not list.
    if (applies) await run(`create 512mb node[1:${workers}] --region a --yes`);
    const created = readState(home).machines;
    const program = await hostProgram(memory);
    const each = Math.ceil(workers / hosts);
    for (let from = 0; from < workers; from += each) {
      const machines: Machine[] = [];
      for (let number = from; number < Math.min(workers, from + each); number += 1) {
        const name = `node${number + 1}`;
        const address = `${created[name]?.publicIpv4 ?? addressOf(number)}:2378`;
        await harness.machine(name, { start: false, root: memory, address });
        machines.push({ name, folder: path.join(memory, name), datacenter: 0, endpoint: { machine: name, address } });
      }
      const host = new Host(`host${from}`, machines, program, HOST);
      running.push(host);
      await host.start('0.0.0-bench');
      remember(home, machines);
    }
    if (applies) writeFileSync(path.join(line.folder, 'belt.cluster.yml'), clusterFile(workers));
    const joined = await run(applies ? 'apply --yes' : `swarm join mg0 node[1:${workers}]`);
    await run('swarm nodes');
    await run('swarm status');
    return joined;
  } finally {
    await line.belt('rm', 'mg[0:4]', ...(applies ? [`node[1:${workers}]`] : []), '--yes', '--force');
    for (const host of running) await host.kill();
    await harness.close();
    line.remove();
    rmSync(memory, { recursive: true, force: true });
  }
}
