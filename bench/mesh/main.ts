/** `npm run bench -- mesh` measures the mesh's overhead over the bare network, and how it scales. See README.md. */
import { joinMesh } from './members.ts';
import { MeshTestbed } from './testbed.ts';

const PEERS = 5000;
const NODES = 100;

const testbed = new MeshTestbed();
try {
  await testbed.open();
  const routes = { 'bare network': '10.98.0.1', mesh: '100.99.0.1', 'mesh and overlay': '10.97.0.1' };
  const speeds = new Map<string, { mbs: number; us: number }>();
  for (const [route, address] of Object.entries(routes)) speeds.set(route, await testbed.speed(address));
  const bare = speeds.get('bare network');
  for (const [route, { mbs, us }] of speeds) {
    const [throughputRatio, latencyRatio] = [mbs / (bare?.mbs ?? 1), us / (bare?.us ?? 1)];
    console.log(
      `${route}: ${mbs.toFixed(0)} MB/s (${throughputRatio.toFixed(2)}), a round trip ${us.toFixed(0)} µs (${latencyRatio.toFixed(1)})`,
    );
  }
  const baselineMb = testbed.residentMb();
  const peers = Array.from({ length: PEERS }, (_, at) => ({
    address: `100.99.${(at >> 8) + 1}.${at & 255}`,
    key: Buffer.alloc(32, `${at}.`).toString('base64'),
    endpoint: `10.98.${(at >> 8) + 1}.${at & 255}:51820`,
    keepsAlive: false,
  }));
  const first = await testbed.set('a', peers.slice(1));
  const incremental = await testbed.set('a', peers);
  const growthMb = testbed.residentMb() - baselineMb;
  console.log(
    `${PEERS} peers set in ${first.toFixed(0)} ms, one more in ${incremental.toFixed(0)} ms; ${growthMb.toFixed(0)} MB`,
  );
} finally {
  await testbed.close();
}
const { address, managers, all, session, mesh } = await joinMesh(NODES);
console.log(
  `a node joins ${NODES} others: address assigned after ${address} ms, managers updated after ${managers}, all nodes after ${all}; ` +
    `each peer receives ${session} bytes through its session, and ${mesh} through its mesh request`,
);
process.exit(0);
