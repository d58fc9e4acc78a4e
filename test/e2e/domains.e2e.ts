/** One bare server gets trusted URLs by `adopt` and `deploy`, with Traefik, Pebble and Knot. */
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { startDomainRig } from './domain-rig.ts';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { underLoad } from './site-server.ts';
import { writeWebContext } from './stack-images.ts';
import { BELT } from '../program.ts';
import { skipReason, until } from './stage.ts';

const COMPOSE = `services:
  web:
    build: .
    image: belt-test-site
    init: true
    command: [sh, -c, 'printf $$STACK >/www/index.html; exec httpd -f -p 8080 -h /www']
    environment: { STACK: '\${COMPOSE_PROJECT_NAME}' }
    labels: { belt.domain: '\${DOMAIN}' }
`;
const WITH_PORT = COMPOSE.replace(/labels: .*/, 'ports: [{ published: 80, target: 8080, mode: host }]');

describe.skipIf(skipReason !== null)('domains on one server', () => {
  let hosts;
  let user;
  let address;
  let rig;

  const deploy = (stack, domain, { flags = '--yes', before = '' } = {}) =>
    user.shell(
      `${before} DOMAIN='${domain}' "${BELT}" deploy -c ${user.folder}/site/compose.yaml --healthy-for 1s ${flags} ${stack}`,
    );
  const deployed = async (...args) => {
    const result = await deploy(...args);
    console.log(result.stdout, result.stderr);
    expect(result.code, result.stderr).toBe(0);
    return result;
  };
  const writeCompose = (text) => writeFileSync(path.join(user.folder, 'site/compose.yaml'), text);
  const fetchPort = async () => (await user.shell(`curl -s --noproxy '*' http://${address}`)).stdout;
  const problems = async () =>
    JSON.parse((await user.tried('swarm status --json')).stdout).problems.map(({ id }) => id);

  beforeAll(async () => {
    hosts = new HandMadeSwarm(['vps'], 'domain-provider');
    ({ user } = hosts);
    await hosts.createHosts();
    address = hosts.addresses.vps;

    const [, gateway] = /via (\S+)/.exec(await hosts.on('vps', 'ip route show default'));
    rig = await startDomainRig(hosts.provider.folder, gateway);
    await user.belt(`swarm adopt --yes root@${address}`);
    appendFileSync(path.join(user.folder, 'belt.cluster.yml'), `proxy: ${JSON.stringify(rig.settings)}\n`);
    writeWebContext(path.join(user.folder, 'site'), '');
    writeCompose(COMPOSE);
  });
  afterAll(async () => {
    if (hosts)
      console.log(
        await hosts.on(
          'vps',
          'journalctl -q -u belt-controller -n 15; docker service logs belt-proxy_traefik 2>&1 | tail',
        ),
      );
    await rig?.stop();
    await hosts?.close();
  });

  test('refuses while another program has port 80', async () => {
    await hosts.on('vps', `systemd-run -q -u other /opt/belt/node -e 'require("net").createServer().listen(80)'`);
    await until('it listens', 60_000, () => hosts.on('vps', 'ss -Hltn sport = :80'));

    const refused = await deploy('shop', 'shop.example.test:8080', { flags: '--dry-run' });
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toContain('port 80 on vps');
    await hosts.on('vps', 'systemctl stop other');
  });

  test('a service gets port 80 back if the proxy does not start', async () => {
    writeCompose(WITH_PORT);
    await deployed('shop', '');

    writeCompose(COMPOSE);
    const { acme_server, acme_ca, resolvers } = rig.settings;
    await user.shell(`printf 'FROM belt-test-site\\nENTRYPOINT ["/missing"]' | docker build -qt belt-test-no-proxy -`);
    await user.belt(
      `proxy config --image belt-test-no-proxy --acme-server ${acme_server} --acme-ca ${acme_ca} --resolver ${resolvers}`,
    );
    const { stderr } = await deploy('shop', 'shop.example.test:8080');

    expect(stderr).toMatch(/Failed to deploy stack belt-proxy.*Rolled back to release 1/s);
    expect(await until('port 80 answers', 60_000, fetchPort)).toBe('shop');
    await user.belt(`proxy config --image ${rig.settings.image}`);
  });

  test('one label in place of the port gives a trusted URL', async () => {
    await rig.knot.point('shop', address);
    const { stdout } = await deployed('shop', 'https://Shop.Example.test.:8080');

    expect(stdout).toMatch(/^https:\/\/shop\.example\.test$/m);
    expect(await rig.fetch('shop', address)).toBe('shop');
  });

  test('a failed return to port 80 starts the proxy again', async () => {
    writeCompose(WITH_PORT.replace('exec httpd', 'exit 1; httpd'));
    const { stderr } = await deploy('shop', '');
    writeCompose(COMPOSE);

    expect(stderr).toContain('Rolled back to release 3');
    expect(await until('a trusted answer', 60_000, () => rig.fetch('shop', address))).toBe('shop');
  });

  test('rollbacks pass port 80 to the service, and back to the proxy', async () => {
    await user.belt('stack rollback shop --yes --healthy-for 1s');
    expect(await fetchPort()).toBe('shop');
    expect(await user.belt('stack ls')).not.toContain('belt-proxy');

    await user.belt('stack rollback shop --yes --healthy-for 1s');
    expect(await rig.fetch('shop', address)).toBe('shop');
  });

  test('an update of the proxy reports a restart with the same image', async () => {
    await hosts.on('vps', 'docker service update -q --env-rm TRAEFIK_LOG_NOCOLOR belt-proxy_traefik');

    expect(await user.belt('proxy update')).toContain('Restarted the proxy');
    expect(await user.belt('proxy update')).toContain('up to date');
  });

  test('prints a missing record, and orders the certificate once it exists', async () => {
    const { stderr } = await deployed('blog', 'blog.example.test:8080');
    expect(stderr).toContain(`blog.example.test A ${address}`);
    await until('status reports the name', 60_000, async () => (await problems()).includes('domain/blog.example.test'));
    expect(rig.pebble.orders()).toBe(1);

    await rig.knot.point('blog', address);
    expect(await until('a trusted answer', 120_000, () => rig.fetch('blog', address))).toBe('blog');
  });

  test('refuses port 80 while another stack has a domain', async () => {
    const { stderr } = await user.tried('stack rollback shop --dry-run');
    expect(stderr).toContain('publishes port 80, which the proxy requires');
  });

  test("refuses a staging copy with production's name", async () => {
    const refused = await deploy('staging', 'shop.example.test:8080');
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toContain('belongs to stack shop');
    expect(await hosts.on('vps', 'docker service ls -qf name=staging')).toBe('');
  });

  test('a token deploys the copy under a name that it is allowed', async () => {
    const { token } = JSON.parse(
      (await user.tried(`stack token ci --stack staging --allow 'domain=*.example.test' --json`)).stdout,
    );
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-ci-'));
    const asToken = { before: `cd ${folder} && BELT_TOKEN=${token}` };

    const refused = await deploy('staging', 'shop.example.test:8080, other.test', asToken);
    expect(refused.stderr).toMatch(/--allow domain=other\.test.*shop\.example\.test belongs to another stack/s);

    await rig.knot.point('staging', address);
    expect((await deployed('staging', 'staging.example.test:8080', asToken)).stdout).toMatch(
      /^https:\/\/staging\.example\.test$/m,
    );

    await user.belt('stack env set --stack staging DOMAIN=stored.example.test');
    const config = `${asToken.before} "${BELT}" stack config -c ${user.folder}/site/compose.yaml staging`;
    expect((await user.shell(config)).stdout).toContain('stored.example.test');
    for (const command of ['set --stack staging A=1', 'ls --stack shop'])
      expect((await user.shell(`${asToken.before} "${BELT}" stack env ${command}`)).stderr).toContain('deploy token');
    rmSync(folder, { recursive: true });
  });

  test("every request reaches its own stack, and no stack resolves another's web", async () => {
    for (let round = 0; round < 10; round += 1)
      for (const stack of ['shop', 'blog', 'staging']) expect(await rig.fetch(stack, address)).toBe(stack);

    const script = 'for i in 1 2 3 4 5 6; do wget -qO- http://tasks.web:8080/; done';
    expect(await hosts.on('vps', `docker exec $(docker ps -qf name=shop_web) sh -c '${script}'`)).toBe(
      'shop'.repeat(6),
    );
    expect(JSON.parse(await user.belt('domain ls --json')).map(({ status }) => status)).toEqual(
      Array(3).fill('healthy'),
    );
    expect(await hosts.on('vps', 'grep -rl "PRIVATE KEY" /var/lib/belt/proxy /var/lib/belt/raft || true')).toBe('');
  });

  test('a name answers throughout its move to a new service that starts late', async () => {
    const front = `  front:
    image: belt-test-site
    init: true
    command: [sh, -c, 'printf front >/www/index.html; exec httpd -f -p 8080 -h /www']
    depends_on: { web: { condition: service_healthy } }
`;
    const healthcheck = "    healthcheck: { test: [CMD, 'true'], interval: 3s }\n";
    const file = path.join(user.folder, 'site/compose.yaml');
    writeFileSync(file, COMPOSE.replace('    labels:', `${healthcheck}${front}    labels:`));

    const move = async () => {
      const { stdout } = await deployed('shop', 'shop.example.test:8080');
      expect(stdout).toContain('https://shop.example.test moves to front:8080');
    };
    const results = await underLoad([rig.tls('shop', address)], move, { clients: 1, pauseMs: 100 });
    const reads = results.filter(({ method }) => method === 'GET');
    expect(reads.filter(({ status }) => status !== 200)).toEqual([]);
    expect(await rig.fetch('shop', address)).toBe('front');
  });

  test('a plan reports a setting that it removes, and an empty value resets it', async () => {
    await user.belt('proxy config --email ops@example.test');
    expect((await user.tried('plan --revert')).stdout).toContain('Proxy: remove email');

    const { stdout } = await user.tried("proxy config --email '' --json");
    expect(JSON.parse(stdout)).toEqual(rig.settings);
  });

  test.each([
    ['stack rm belt-proxy', '3 domains will stop answering'],
    ['controller uninstall', 'not renewed'],
  ])('%s warns of its effect on the domains', async (command, warning) => {
    expect((await user.tried(`${command} --dry-run`)).stderr).toContain(warning);
  });
});
