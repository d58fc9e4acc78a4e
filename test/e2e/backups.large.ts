/**
 * Backs up a swarm with real engines under continuous writes. The managers run scheduled backups to an object
 * store, including while it fails. Then BELT_BACKUPS backups (default 10) are each restored into a
 * separate engine. Each must contain all writes acknowledged before it began, and none that were not requested.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { readArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { readIdentities } from '../../src/swarm/recovery/backup-keys.ts';
import { type Moto, motoFound, startMoto } from '../fakes/moto.ts';
import { skipReason, until } from './stage.ts';
import { WorkingSwarm } from './working-swarm.ts';

const MINUTES = 60_000;
const COUNT = Number(process.env['BELT_BACKUPS'] ?? 10);

/** Increments a service label from a manager, and records the last requested and acknowledged values. */
const WRITER = `cat >/root/writer <<'END'
n=0
while n=$((n + 1)); do
  echo $n >/root/asked
  docker service update --quiet --detach --no-resolve-image --label-add n=$n web >/dev/null 2>&1 && echo $n >/root/acked
done
END
systemd-run --unit writer sh /root/writer`;

/** Starts an engine on a copy of the Swarm directory, at its original address in an isolated network namespace. */
const PROBE = `set -e
d=$(mktemp -d /var/lib/probe.XXXXXX)
trap 'kill $(cat $d/pid 2>/dev/null) 2>/dev/null; sleep 0.5; ip netns del probe; rm -rf $d 2>/dev/null || true' EXIT
mkdir $d/swarm && tar -xzf /root/folder.tgz -C $d/swarm
ip netns add probe
nsenter --net=/run/netns/probe sh -c "ip link set lo up && ip address add $ADDRESS/32 dev lo && ip route add default dev lo"
nsenter --net=/run/netns/probe dockerd --data-root $d --exec-root $d/x --pidfile $d/pid --host unix://$d/sock --bridge none --iptables=false --ip6tables=false >$d/log 2>&1 &
# The election after --force-new-cluster alone takes up to 20 s.
d() { timeout 90 docker --host unix://$d/sock "$@"; }
until d info >/dev/null 2>&1; do sleep 0.1; kill -0 $! || { tail $d/log >&2; exit 1; }; done
d swarm init --force-new-cluster --advertise-addr $ADDRESS --listen-addr $ADDRESS >/dev/null || { tail $d/log >&2; exit 1; }
d service inspect web --format '{{index .Spec.Labels "n"}}'
d secret ls -q | wc -l`;

describe.skipIf(skipReason !== null || !motoFound)('backups', { timeout: 15 * MINUTES }, () => {
  const swarm = new WorkingSwarm('backups', '3/3+1');
  const mg = swarm.managerRange;
  let moto: Moto;
  afterAll(async () => {
    await swarm.close();
    await moto?.close();
  }, 4 * MINUTES);

  const status = async () => JSON.parse((await swarm.tried('swarm status --json')).stdout).backups;

  test('managers write scheduled backups to an object store', async () => {
    await swarm.create();
    const gateway = (await swarm.on('mg0', "ip route | sed -n 's/^default via \\([^ ]*\\).*/\\1/p'")).trim();
    moto = await startMoto(gateway);
    expect((await fetch(`${moto.url}/backups`, { method: 'PUT' })).ok).toBe(true);
    const command = `backup schedule --every 1m --keep 3 --to s3://backups/prod --endpoint ${moto.url} --store-key --yes`;
    const set = await swarm.timed('a schedule with its first backup', () => swarm.tried(command, 'AKIAFAKE\nx\n'));
    console.log(set.stdout, set.stderr);
    expect(set.code).toBe(0);
  });

  test('reports an unreachable store and keeps the last good backup', async () => {
    const rule = `OUTPUT -p tcp --dport ${new URL(moto.url).port} -j REJECT`;
    await swarm.belt(`exec ${mg} -- iptables -I ${rule}`);
    console.log(await until('a problem', 10 * MINUTES, async () => (await status()).problem));
    const { lastComplete } = await status();
    expect(lastComplete).not.toBeNull();

    await swarm.belt(`exec ${mg} -- iptables -D ${rule}`);
    await until('a newer backup', 5 * MINUTES, async () => (await status()).lastComplete.id > lastComplete.id);
    await swarm.belt('backup schedule --every off');
  });

  test('a cold backup succeeds, and the manager rejoins', async () => {
    await swarm.timed('backup --cold', () => swarm.belt('backup create --to load --cold --yes'));
    await swarm.waitForAllNodes();
  });

  test(`${COUNT} backups under load contain all acknowledged writes`, async () => {
    await swarm.on('mg0', WRITER);
    const count = async (): Promise<{ attempted: number; acked: number }> => {
      const [attempted, acked] = (await swarm.on('mg0', 'cat /root/asked /root/acked')).trim().split('\n').map(Number);
      return { attempted: attempted ?? 0, acked: acked ?? 0 };
    };
    await until('the first writes', MINUTES, async () => (await count()).acked > 0);
    const key = path.join(swarm.folder, '.belt/backups/backup.key');
    const identities = () => Promise.resolve(readIdentities(readFileSync(key, 'utf8'), key));
    const frozen: number[] = [];
    for (let at = 1; at <= COUNT; at += 1) {
      expect((await swarm.tried(`swarm label node1 n=${at}`)).code).toBe(0);
      const before = await count();
      const { id } = JSON.parse(await swarm.belt('backup create --to load --json'));
      const file = `load/cluster-${swarm.tag.clusterId}/state/${id}.age`;
      const after = await count();
      const bytes = readFileSync(path.join(swarm.folder, file));
      const { agents, docker } = await readArchive(bytes, file, { identities, roots: null, revoked: new Set() });
      if (docker === null) throw new Error('The backup has no Swarm state');
      writeFileSync(path.join(swarm.folder, 'folder.tgz'), docker.folder);
      expect(await swarm.tried('cp folder.tgz node1:/root/folder.tgz')).toMatchObject({ code: 0 });
      const probe = `ADDRESS=${docker.facts.address}; ${PROBE}`.replaceAll("'", "'\\''");
      const output = await swarm.tried(`exec node1 -- '${probe}'`);
      const [restored = '', secrets] = output.stdout.trim().split('\n');
      frozen.push(docker.facts.frozenMs);
      console.log(`${at}: ${before.acked} <= ${restored} <= ${after.attempted}, frozen ${docker.facts.frozenMs} ms`);
      expect([output.code, output.code === 0 ? secrets : output.stderr]).toEqual([0, '1']);
      expect(Number(restored)).toBeGreaterThanOrEqual(before.acked);
      expect(Number(restored)).toBeLessThanOrEqual(after.attempted);
      expect(agents.nodes.find(({ name }) => name === 'node1')?.labels['n']).toBe(String(at));
    }
    const sorted = frozen.toSorted((a, b) => a - b);
    const percentile = (fraction: number): number => sorted[Math.ceil(fraction * sorted.length) - 1] ?? 0;
    console.log(
      `${COUNT} backups: frozen for ${percentile(0.5)} ms (median), ${percentile(0.99)} (p99), ${percentile(1)} (max)`,
    );
  });
});
