/** Counts the round trips that a user waits for, beside Docker's client on the same manager. See README.md. */
import { exec } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs, promisify } from 'node:util';

import { createManager, removeManager, writeShop } from '../../test/round-trips/shop.ts';
import { median } from '../ratios.ts';
import { SlowLink } from '../slow-link.ts';

const BUILT = path.join(import.meta.dirname, '../../dist/belt.cjs');
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    delay: { type: 'string', default: '200' },
    paths: { type: 'string', default: 'direct,tunnel' },
    commands: { type: 'string', default: 'status,ls,logs,unchanged,layer,backup' },
    belt: { type: 'string', default: BUILT },
    project: { type: 'string' },
  },
});
const CLUSTER = 'bench-round-trips';
const IMAGE = `belt-${CLUSTER}`;
const DEPLOY = 'deploy --yes --healthy-for 1s';
const folder = values.project ?? mkdtempSync(path.join(tmpdir(), `belt-${CLUSTER}-`));

interface Row {
  readonly belt: string;
  readonly docker?: string;
  readonly needsOperator?: boolean;
  /** Runs before each timed command. */
  readonly prepare?: () => Promise<unknown>;
}

async function changeLayer(): Promise<void> {
  writeShop(folder, IMAGE, { page: randomUUID() });
  await shell('docker build -q app');
}

const ROWS: Readonly<Record<string, Row>> = {
  status: { belt: 'swarm status', needsOperator: true },
  ls: { belt: 'service ls', docker: 'service ls' },
  logs: { belt: 'service logs web', docker: 'service logs --tail 100 shop_web' },
  unchanged: { belt: DEPLOY, docker: 'stack deploy --resolve-image never -c peer.yaml peer' },
  layer: { belt: DEPLOY, prepare: changeLayer },
  backup: { belt: 'backup create --yes --to backups', needsOperator: true },
};

async function shell(command: string, env: Readonly<Record<string, string>> = {}): Promise<string> {
  // The state folder records which cluster uses which server.
  const own = { XDG_STATE_HOME: path.join(folder, 'state'), ...env };
  const options = { cwd: folder, timeout: 900_000, env: { ...process.env, ...own } };
  return (await promisify(exec)(`${command} </dev/null`, options)).stdout.trim();
}

const belt = (command: string, program = BUILT): string => `"${process.execPath}" "${program}" ${command}`;

const beltIn = (command: string, directory: string): Promise<string> => shell(`cd ${directory} && ${belt(command)}`);

async function setUp(): Promise<void> {
  await createManager(folder, CLUSTER, beltIn);
  writeShop(folder, IMAGE);
  await shell(belt(DEPLOY));

  const idle = { image: IMAGE, deploy: { replicas: 0, endpoint_mode: 'dnsrr' } };
  const peer = { version: '3.8', services: { web: idle, api: idle, db: idle } };
  writeFileSync(path.join(folder, 'peer.yaml'), JSON.stringify(peer));

  // Docker's client has no flag for a key.
  const options = `-i ${folder}/.belt/${CLUSTER}/ssh_key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null`;
  mkdirSync(path.join(folder, 'bin'), { recursive: true });
  writeFileSync(path.join(folder, 'bin/ssh'), `#!/bin/sh\nexec /usr/bin/ssh ${options} "$@"\n`, { mode: 0o755 });
}

/** A CI runner has a deploy token, and its own SSH key for the tunnel. */
async function runnerVariables(address: string): Promise<Record<string, string>> {
  const home = path.join(folder, 'runner');
  mkdirSync(path.join(home, '.ssh'), { recursive: true, mode: 0o700 });
  copyFileSync(path.join(folder, '.belt', CLUSTER, 'ssh_key'), path.join(home, '.ssh/id_ed25519'));
  writeFileSync(path.join(home, '.ssh/known_hosts'), await shell(`ssh-keyscan -t ed25519 ${address}`));

  const { token } = JSON.parse(await shell(belt('stack token runner --stack shop --json')));
  return { HOME: home, BELT_TOKEN: token, BELT_SSH_PROXY: `root@${address}` };
}

async function variablesOf(route: string, address: string): Promise<Record<'belt' | 'docker', Record<string, string>>> {
  const docker = { DOCKER_HOST: `ssh://root@${address}`, PATH: `${folder}/bin:${process.env['PATH']}` };
  if (route === 'tunnel') return { belt: { BELT_SSH_PROXY: `root@${address}` }, docker };
  if (route === 'token') return { belt: await runnerVariables(address), docker };
  if (route !== 'direct') throw new Error(`Unknown path '${route}'. Valid names: direct, tunnel, token`);

  const lines = (await shell(`eval "$(${belt('env mg0')})"; env`)).split('\n');
  const pairs = lines.filter((line) => line.startsWith('DOCKER_')).map((line) => line.split(/=(.*)/));
  return { belt: {}, docker: Object.fromEntries(pairs) };
}

/** The first run warms the caches. Those with and without the delay then take turns. */
async function measure(link: SlowLink, run: () => Promise<unknown>, prepare?: Row['prepare']): Promise<string> {
  const delayMs = Number(values.delay);
  const time = async (roundTripMs: number): Promise<number> => {
    await prepare?.();
    link.roundTripMs = roundTripMs;
    link.connections = 0;
    const began = performance.now();
    await run();
    return performance.now() - began;
  };

  if (prepare === undefined) await time(0);
  const pairs: (readonly [near: number, far: number])[] = [];
  for (let round = 0; round < Number(values.rounds); round += 1) pairs.push([await time(0), await time(delayMs)]);

  const trips = median(pairs.map(([near, far]) => (far - near) / delayMs));
  const nearMs = median(pairs.map(([near]) => near));
  return `${trips.toFixed(1)} round trips, ${link.connections} connections, ${nearMs.toFixed(0)} ms without the delay`;
}

try {
  if (!existsSync(path.join(folder, 'bin/ssh'))) await setUp();
  const address = await shell(belt('ip mg0'));
  await using link = await SlowLink.to([address], 0);

  for (const route of values.paths.split(',')) {
    const variables = await variablesOf(route, address);
    for (const name of values.commands.split(',')) {
      const row = ROWS[name];
      if (row === undefined) throw new Error(`Unknown command '${name}'. Valid names: ${Object.keys(ROWS).join(', ')}`);
      if (row.needsOperator && route === 'token') continue;

      const own = await measure(link, () => shell(belt(row.belt, values.belt), variables.belt), row.prepare);
      const peer = row.docker && (await measure(link, () => shell(`docker ${row.docker}`, variables.docker)));
      console.log(`${route} ${name}: ${own}${peer ? `; Docker: ${peer}` : ''}`);
    }
  }
  console.log(`load average: ${loadavg().join(', ')}`);
} finally {
  if (values.project === undefined) {
    await removeManager(CLUSTER, beltIn);
    await shell(`docker image rm --force ${IMAGE} ${IMAGE}-base`);
    rmSync(folder, { recursive: true });
  }
}
