/** Debian's Unbound as a caching resolver. It knows only the given servers, and refuses every other name. */
import { spawn } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { until } from '../until.ts';
import { ZONE } from './knot.ts';

/** `stubs` has the `ADDRESS:PORT` of each zone's server, which must be on loopback. */
export async function startUnbound(folder, { host, port, stubs }) {
  const zones = Object.entries({ '.': stubs[ZONE], ...stubs }).map(
    ([zone, server]) => `stub-zone:\n  name: "${zone}"\n  stub-addr: ${server.replace(':', '@')}\n`,
  );
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    path.join(folder, 'unbound.conf'),
    `server:
  interface: ${host}@${port}
  outgoing-interface: 127.0.0.1
  access-control: 0.0.0.0/0 allow
  do-not-query-localhost: no
  do-ip6: no
  module-config: "iterator"
  local-zone: "." refuse
  local-zone: "test." nodefault
  local-zone: "${ZONE}." transparent
  directory: "${folder}"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  log-queries: yes
${zones.join('')}`,
  );

  const args = ['-d', '-c', path.join(folder, 'unbound.conf')];
  const child = spawn('/usr/sbin/unbound', args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const exited = once(child, 'exit');
  let log = '';
  child.stderr.on('data', (part) => (log += part));

  const server = `${host}:${port}`;
  const resolver = new Resolver({ timeout: 1_000, tries: 2 });
  resolver.setServers([server]);
  await until('Unbound answers', 30_000, () => resolver.resolveSoa(ZONE));
  return {
    server,
    /** What a visitor's lookup returns. */
    addresses: (name) => resolver.resolve4(`${name}.${ZONE}`).catch(() => []),
    wasAsked: (name) => log.includes(` ${name}.${ZONE}. `),
    stop() {
      child.kill();
      return exited;
    },
  };
}
