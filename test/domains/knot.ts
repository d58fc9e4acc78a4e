/** Debian's Knot as the server of the zone `example.test`, with updates through `nsupdate`. */
import { spawn } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { commandZone } from '../../src/operations/dns/providers/command.ts';

export const ZONE = 'example.test';
export const NSUPDATE = path.join(import.meta.dirname, '../../examples/dns-nsupdate.sh');
const SECRET = Buffer.from('a key for the tests of this zone').toString('base64');

/** A loopback address that no other test process uses. */
export const ownLoopback = (net = 53) => `127.${net}.${(process.pid >> 7) & 255}.${(process.pid & 127) + 1}`;

/**
 * The test itself uses a loopback address, because a cluster's gateway disappears with its network. With `isPublic`,
 * the zone names this server, and lets resolvers remember a missing name for an hour.
 */
export async function startKnot(
  folder,
  gateway,
  { isPublic = false, port = 8054, loopback = ownLoopback(), domain = ZONE } = {},
) {
  const host = gateway ?? loopback;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const records = isPublic
    ? `$TTL 3600\n@ SOA ns1 ops 1 60 60 600 3600\n@ NS ns1\nns1 A ${host}\n`
    : '$TTL 1\n@ SOA ns.invalid. ops 1 60 60 600 1\n@ NS ns.invalid.\n';
  writeFileSync(path.join(folder, `${domain}.zone`), records);
  writeFileSync(
    path.join(folder, 'knot.conf'),
    `server:
  rundir: ${folder}
  listen: [${[...new Set([host, loopback])].map((address) => `${address}@${port}`)}]
database:
  storage: ${folder}
key:
  - id: belt
    algorithm: hmac-sha256
    secret: ${SECRET}
acl:
  - id: belt
    key: belt
    action: [update, transfer]
zone:
  - domain: ${domain}
    storage: ${folder}
    zonefile-sync: -1
    acl: belt
`,
  );
  const child = spawn('/usr/sbin/knotd', ['-c', path.join(folder, 'knot.conf')], { stdio: 'ignore' });
  const exited = once(child, 'exit');

  const server = `${host}:${port}`;
  const resolver = () => {
    const one = new Resolver({ timeout: 1_000, tries: 2 });
    one.setServers([`${loopback}:${port}`]);
    return one;
  };
  while (
    !(await resolver()
      .resolveSoa(domain)
      .catch(() => null))
  ) {
    if (child.exitCode !== null) throw new Error(`knotd exited with ${child.exitCode}`);
    await delay(50);
  }

  const env = { DNS_SERVER: server, DNS_KEY: `hmac-sha256:belt:${SECRET}` };
  const access = { env: { ...env, DNS_SERVER: `${loopback}:${port}` }, script: readFileSync(NSUPDATE, 'utf8') };
  const zone = commandZone({ ...access, zone: domain, signal: new AbortController().signal });
  return {
    server,
    env,
    access,
    zone,
    point: (name, ...values) => zone.put({ name: `${name}.${domain}`, type: 'A', ttl: 1, values }),
    addresses: async (name) =>
      (
        await resolver()
          .resolve4(`${name}.${domain}`)
          .catch(() => [])
      ).sort(),
    stop() {
      child.kill();
      return exited;
    },
  };
}
