/** Counts the requests of commands for one machine, in a small and a large cluster on each cloud fake. See README.md. */
import { parseArgs } from 'node:util';

import { commandLine } from '../../test/clouds/command-line.ts';
import { EVERY_CLOUD } from '../../test/clouds/every-cloud.ts';
import { belt, measureCommand, row } from '../lines/measure-command.ts';

const COMMANDS = ['ip node7', 'stop node7', 'start node7', 'rm node7 --yes'];
const LIMIT_SCALE = 1000;
/** Settings that effectively disable belt's rate limiting. */
const UNLIMITED = {
  digitalocean: ['calls_per_hour: 1000000', 'calls_per_minute: 100000'],
  azure: [`limit_scale: ${LIMIT_SCALE}`],
  ec2: [`limit_scale: ${LIMIT_SCALE}`],
  openstack: ['calls_per_second: 1000'],
};

const { values } = parseArgs({
  options: {
    clouds: { type: 'string', default: 'digitalocean,azure,ec2' },
    sizes: { type: 'string', default: '100,10000' },
  },
});
const [small, large] = values.sizes.split(',').map(Number);

/** Returns the number of requests of each command. */
async function countRequests(name: string, machines: number): Promise<number[]> {
  const cloud = await EVERY_CLOUD[name](LIMIT_SCALE);
  cloud.limitTo?.(2 * machines);
  const block = ['allow_from: [203.0.113.7]', ...UNLIMITED[name], ...cloud.block].join(', ');
  const project = commandLine(`driver: ${name}\nregion: ${cloud.region}\n${name}: { ${block} }\n`, cloud.env);

  async function requestsOf(command: string): Promise<number> {
    cloud.fake.calls.clear();
    await measureCommand(belt(...command.split(' ')), { cwd: project.folder, env: project.env });
    console.error(`${name}, ${machines} machines, ${command}: ${JSON.stringify(Object.fromEntries(cloud.fake.calls))}`);
    return [...cloud.fake.calls.values()].reduce((sum, count) => sum + count, 0);
  }

  try {
    await requestsOf(`create 512mb node[1:${machines}] --yes`);
    const counts: number[] = [];
    for (const command of COMMANDS) counts.push(await requestsOf(command));
    return counts;
  } finally {
    project.remove();
    await cloud.close();
  }
}

row('cloud', 'command', `${small} machines`, `${large} machines`, 'ratio');
row(...Array.from({ length: 5 }, () => '---'));
for (const name of values.clouds.split(',')) {
  const few = await countRequests(name, small);
  const many = await countRequests(name, large);
  for (const [at, command] of COMMANDS.entries())
    row(name, command, String(few[at]), String(many[at]), (many[at] / few[at]).toFixed(2));
}
