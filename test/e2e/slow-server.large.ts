/** Daily commands on a stock server that has no running Docker, is overloaded, or is off. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { run } from '../lab/namespaces.ts';
import { StockSite } from '../vm/stock/site.ts';
import { skipReason, until } from './stage.ts';

const DAILY = ['swarm status', 'stack ls', 'service logs app_web', 'deploy --yes --healthy-for 1s'];
const VERDICT_MS = 20_000;

const COMPOSE = 'name: app\nservices:\n  web:\n    image: app-web\n    build: .\n';
const DOCKERFILE = 'FROM scratch\nCOPY busybox /busybox\nCMD ["/busybox", "httpd", "-f"]\n';

describe.skipIf(skipReason !== null)('a stock server', () => {
  const site = new StockSite();
  const onServer = (script) => site.servers.run(0, script, { timeoutMs: 300_000 });

  /** Runs a script as a service until the test ends. */
  async function load(script) {
    await onServer(`systemd-run --quiet --collect --unit load sh -c '${script}'`);
    onTestFinished(() => onServer('systemctl stop load'), 300_000);
  }

  async function expectNoLostQuorum() {
    for (const command of DAILY) {
      const { code, stderr } = await site.tried(`belt ${command}`);
      expect.soft(stderr, command).not.toMatch(/quorum|restore|rebuild/i);
      // Exit code 3 is a partial result.
      expect.soft([0, 3], command).toContain(code);
    }
  }

  beforeAll(async () => {
    await site.open();
    await site.servers.start(0);
    writeFileSync(path.join(site.folder, 'compose.yaml'), COMPOSE);
    writeFileSync(path.join(site.folder, 'Dockerfile'), DOCKERFILE);
    await site.run('cp "$(dirname "$(command -v docker)")/../busybox" .');
    await site.run(`belt swarm adopt admin@${site.servers.addressOf(0)} --yes`);
    await site.run('belt deploy --yes --healthy-for 1s');
  });
  afterAll(() => site.close());

  test('reports a stopped Docker, with a command that starts it', async () => {
    await onServer('systemctl stop docker.socket docker');
    const status = await site.tried('belt swarm status');
    expect(status.code).toBe(3);
    for (const { stdout, stderr } of [status, await site.tried('belt doctor'), await site.tried('belt stack ls')])
      expect.soft(stderr + stdout).toMatch(/Docker is not running on vps0.*belt recover/s);

    await site.run('belt recover --yes');
    await until('the service is back', 120_000, async () => /1 of 1 healthy/.test(await site.run('belt swarm status')));
  });

  test('doctor reports ports that were opened after the adoption', async () => {
    expect((await site.tried('belt doctor')).stdout).not.toContain('may be open');
    await onServer('ufw allow 7946; sh /etc/belt-firewall/apply.sh remove');

    const { code, stdout } = await site.tried('belt doctor');
    expect(code).toBe(1);
    expect(stdout).toContain('7946/tcp, 7946/udp on vps0 may be open');
    await site.run('belt network secure');
  });

  test('keeps its quorum while its CPU and disk are saturated', async () => {
    const write = 'while :; do dd if=/dev/zero of=/var/tmp/load bs=1M count=100 conv=fsync; done';
    await load(`for n in 1 2 3 4 5 6 7 8; do while :; do :; done & done; ${write}`);
    await expectNoLostQuorum();
  });

  test('keeps its quorum while its agent stalls for 8 s at a time', async () => {
    const signal = (name) => `systemctl kill --signal ${name} belt-agent`;
    onTestFinished(() => onServer(signal('CONT')));
    await load(`while :; do ${signal('STOP')}; sleep 8; ${signal('CONT')}; sleep 4; done`);
    await expectNoLostQuorum();
  });

  test('keeps its quorum while logins take 10 s', async () => {
    await onServer('echo "account optional pam_exec.so /bin/sleep 10" >>/etc/pam.d/sshd');
    onTestFinished(() => onServer('sed -i /pam_exec/d /etc/pam.d/sshd'), 60_000);
    await expectNoLostQuorum();
  });

  test('keeps its quorum through 8 s of packet loss', async () => {
    const { namespace } = site.servers.network;
    await run(namespace, 'iptables -I FORWARD -j DROP');
    const outage = run(namespace, 'sleep 8; iptables -D FORWARD -j DROP');

    const [{ stderr }] = await Promise.all([site.tried('belt stack ls'), outage]);
    expect(stderr).not.toMatch(/quorum|restore/i);
  });

  test('is reported within 20 s when it is off, with its address and a restore that fits', async () => {
    // A cloud drops the packets for such a server silently. The router would report that there is no route.
    await run(site.servers.network.namespace, 'iptables -I OUTPUT -p icmp -j DROP');
    await site.servers.kill(0);

    for (const command of DAILY) {
      const startedAt = performance.now();
      const { code, stderr } = await site.tried(`belt ${command}`);

      expect.soft(performance.now() - startedAt, command).toBeLessThan(VERDICT_MS);
      expect.soft(code, command).toBe(5);
      expect.soft(stderr, command).toContain(`vps0 (${site.servers.addressOf(0)}:22)`);
      expect.soft(stderr, command).not.toMatch(/Bastion|belt exec/);
      expect.soft(stderr, command).toContain('belt recover');
    }

    for (const command of ['swarm status', 'recover'])
      expect.soft((await site.tried(`belt ${command}`)).stderr, command).toContain('belt recover with --onto');
  });
});
