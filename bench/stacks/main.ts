/** Compares `belt deploy` with a registry and `docker stack deploy` on five real engines. See README.md. */
import { exec, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';

import { writeWebContext } from '../../test/e2e/stack-images.ts';
import { SlowLink } from '../slow-link.ts';

const BELT = fileURLToPath(new URL('../../dist/belt.cjs', import.meta.url));
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    baseline: { type: 'string', default: BELT },
    'deploys-only': { type: 'boolean' },
    managers: { type: 'string', default: '3' },
    workers: { type: 'string', default: '2' },
    delay: { type: 'string', default: '0' },
  },
});
const MACHINES = `mg[0:${Number(values.managers) - 1}],node[1:${values.workers}]`;
const REGISTRY_PORT = 5000;
const PEER_IMAGE = `127.0.0.1:${REGISTRY_PORT}/belt-bench`;
const IMAGE_BYTES = 100e6;
const folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-stacks-'));

async function shell(command: string): Promise<string> {
  const script = `belt() { "${BELT}" "$@" </dev/null; }; ${command}`;
  return (await promisify(exec)(script, { cwd: folder, timeout: 900_000 })).stdout.trim();
}

async function seconds(command: string): Promise<number> {
  const started = performance.now();
  await shell(command);
  return (performance.now() - started) / 1000;
}

const write = (name: string, content: string | Buffer): void => writeFileSync(path.join(folder, name), content);
const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? 0;
const stackOf = (image: string, deploy: object): string =>
  JSON.stringify({ version: '3.8', services: { web: { image, stop_grace_period: '0s', deploy } } });

/** The resident memory of a worker's agent in MB, 30 s after a restart. */
async function idleMb(): Promise<number> {
  await shell('belt exec node1 -- systemctl restart belt-agent');
  await sleep(30_000);
  const pid = await shell('belt exec node1 -- systemctl show --value -p MainPID belt-agent');
  return Number(/VmRSS:\s+(\d+)/.exec(await shell(`belt exec node1 -- cat /proc/${pid}/status`))?.[1]) / 1024;
}

async function measureMemory(): Promise<void> {
  const before = await idleMb();
  await shell(`belt swarm upgrade --agent --yes '${MACHINES}'`);
  const after = await idleMb();
  console.log(`idle worker: ${after.toFixed(1)} MB, baseline ${before.toFixed(1)} MB (${(after / before).toFixed(2)})`);
}

/** Counts what this computer sends into the machines' bridge. Traffic between machines is not counted there. */
async function measureUpload(gateway: string): Promise<void> {
  const bridge = await shell(`ip -o address show to ${gateway} | cut -d' ' -f2`);
  const sent = (): number => Number(readFileSync(`/sys/class/net/${bridge}/statistics/tx_bytes`, 'utf8'));
  write('data', randomBytes(IMAGE_BYTES));
  writeWebContext(folder, 'large');
  await shell("echo 'COPY data /data' >> Dockerfile && docker build -q -t belt-bench . && rm data");
  const size = Number(await shell("docker image inspect --format '{{.Size}}' belt-bench"));
  write('compose.yaml', stackOf('belt-bench', { mode: 'global' }));
  const before = sent();
  const took = await seconds('belt deploy large');
  console.log(
    `100 MB to ${MACHINES}: ${took.toFixed(1)} s, sent ${((sent() - before) / size).toFixed(2)} times the size`,
  );
  await shell('belt stack rm large --yes');
}

async function measureDeploys(gateway: string): Promise<void> {
  // Engines use plain HTTP only for a loopback address, so every computer gets a relay to the registry.
  const http = { addr: `${gateway}:${REGISTRY_PORT}` };
  write('registry.yml', JSON.stringify({ version: '0.1', storage: { filesystem: { rootdirectory: 'store' } }, http }));
  const registry = spawn('docker-registry', ['serve', 'registry.yml'], { cwd: folder, stdio: 'ignore' });
  const machines = JSON.parse(await shell('belt ls --json')) as { readonly publicIpv4: string }[];
  // The registry is beside the cluster, and so as far from this computer.
  await using link = await SlowLink.to(
    machines.map(({ publicIpv4 }) => publicIpv4),
    Number(values.delay),
  );
  await link.proxy(gateway, REGISTRY_PORT, { listenOn: REGISTRY_PORT });
  try {
    const listen = `--socket-property=ListenStream=127.0.0.1:${REGISTRY_PORT}`;
    await shell(`belt exec '${MACHINES}' -- systemd-run ${listen} /lib/systemd/systemd-socket-proxyd ${http.addr}`);
    const engine = await shell('belt env mg0');
    const update = { mode: 'global', update_config: { parallelism: 0 } };
    write('compose.yaml', stackOf('belt-bench', update));
    write('peer.yaml', stackOf(PEER_IMAGE, update));
    // --detach=false requires Docker 26. `service update` waits in the same way, and is available in every version.
    const deploy = (await shell('docker stack deploy --help')).includes('--detach')
      ? 'docker stack deploy --detach=false -c peer.yaml peer'
      : `docker service update -q --image ${PEER_IMAGE} peer_web`;
    const times: Record<'belt' | 'peer' | 'unchanged', number[]> = { belt: [], peer: [], unchanged: [] };
    for (let round = 0; round <= Number(values.rounds); round += 1) {
      for (const image of ['belt-bench', PEER_IMAGE]) {
        writeWebContext(folder, `${image} ${round}`);
        await shell(`docker build -q -t ${image} .`);
      }
      const first = round === 0 ? 'docker stack deploy -c peer.yaml peer;' : '';
      times.peer.push(await seconds(`docker push -q ${PEER_IMAGE}\n${engine}\n${first}${deploy}`));
      times.belt.push(await seconds('belt deploy --healthy-for 5s own'));
      times.unchanged.push(await seconds('belt deploy --healthy-for 5s own'));
    }
    const [belt = 0, peer = 0, unchanged = 0] = Object.values(times).map((all) => median(all.slice(1)));
    console.log(`no change: ${unchanged.toFixed(2)} s`);
    console.log(`one layer: ${belt.toFixed(1)} s, peer ${peer.toFixed(1)} s (${(belt / peer).toFixed(2)}): ${deploy}`);
  } finally {
    registry.kill();
  }
}

try {
  await shell(`mkdir .belt; echo '.belt' > .dockerignore; echo store >> .dockerignore`);
  write(
    'belt.cluster.yml',
    `cluster: bench
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: ${values.managers}/1, regions: [a], size: 1gb, names: 'mg[0:9]' }
  workers: { count: ${values.workers}, regions: [a], size: 1gb, names: 'node[1:9]' }
`,
  );
  await shell(`"${values.baseline}" apply --yes`);
  const gateway = /via (\S+)/.exec(await shell('belt exec mg0 -- ip route show default'))?.[1] ?? '';
  if (values.baseline !== BELT) await measureMemory();
  if (!values['deploys-only']) await measureUpload(gateway);
  await measureDeploys(gateway);
} finally {
  await shell(`belt cluster rm bench --yes --force; docker image rm -f belt-bench ${PEER_IMAGE} || true`);
  rmSync(folder, { recursive: true });
}
