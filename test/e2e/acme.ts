/** Pebble, Let's Encrypt's test authority, and a Traefik image that trusts its API. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';

import { until } from '../until.ts';

/** `.ci/traefik` installs it. */
export const TRAEFIK = '/opt/belt-traefik/traefik';
const DOCKERFILE = `FROM scratch
COPY ld.so /lib64/ld-linux-x86-64.so.2
COPY traefik /bin/traefik
COPY api.crt /etc/ssl/certs/ca-certificates.crt
ENV PATH=/bin
ENTRYPOINT ["traefik"]
`;

/** Returns the body of an HTTPS response. */
export const fetchTls = (options) =>
  new Promise((resolve, reject) =>
    get({ agent: false, signal: AbortSignal.timeout(5_000), ...options }, (answer) => resolve(text(answer))).on(
      'error',
      reject,
    ),
  );

const run = (cwd, command, env) => promisify(execFile)('sh', ['-c', command], { cwd, env, timeout: 300_000 });

/** Starts Pebble on `host`, the gateway of a cluster's network. Without a `resolver`, every name resolves to `target`. */
export async function startPebble(folder, host, target, { resolver, lifetime, httpPort = 80 } = {}) {
  mkdirSync(folder, { recursive: true });
  const subject = `-subj /CN=pebble -addext subjectAltName=IP:${host}`;
  if (!existsSync(path.join(folder, 'api.crt')))
    await run(folder, `openssl req -x509 -newkey rsa:2048 -nodes -days 1 ${subject} -keyout api.key -out api.crt`);
  const listen = { listenAddress: `${host}:14000`, managementListenAddress: `${host}:15000` };
  const pebble = {
    ...listen,
    certificate: 'api.crt',
    privateKey: 'api.key',
    httpPort,
    tlsPort: 443,
    certificateValidityPeriod: lifetime,
  };
  writeFileSync(path.join(folder, 'pebble.json'), JSON.stringify({ pebble }));
  const env = { ...process.env, PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0' };
  const start = (program, ...args) => spawn(program, args, { cwd: folder, env, stdio: ['ignore', 'pipe', 'ignore'] });
  const answers = ['-defaultIPv4', target, '-defaultIPv6=', '-http01=', '-https01=', '-tlsalpn01='];
  const children = [start('pebble', '-config', 'pebble.json', '-dnsserver', resolver ?? `${host}:8053`)];
  if (resolver === undefined)
    children.push(start('pebble-challtestsrv', '-dns01', `${host}:8053`, '-management', `${host}:8055`, ...answers));
  let log = '';
  for (const child of children) child.stdout.on('data', (part) => (log += part));
  const ca = readFileSync(path.join(folder, 'api.crt'));
  return {
    directory: `https://${host}:14000/dir`,
    caFile: path.join(folder, 'api.crt'),
    orders: () => log.match(/Added order/g)?.length ?? 0,
    /** The root of the certificates that it issues. */
    root: () => until('Pebble answers', 30_000, () => fetchTls({ host, port: 15_000, path: '/roots/0', ca })),
    async buildTraefik(image, dockerEnv, variable) {
      copyFileSync(TRAEFIK, path.join(folder, 'traefik'));
      copyFileSync('/lib64/ld-linux-x86-64.so.2', path.join(folder, 'ld.so'));
      writeFileSync(path.join(folder, 'Dockerfile'), variable ? `${DOCKERFILE}ENV ${variable}\n` : DOCKERFILE);
      await run(folder, `docker build --quiet --tag ${image} .`, dockerEnv);
    },
    stop() {
      return Promise.all(children.map((child) => child.kill() && once(child, 'exit')));
    },
  };
}
