/** Traefik as a process on loopback, with the settings of belt's template and the routes that belt renders. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

import { onTestFinished } from 'vitest';
import { parse } from 'yaml';

import { proxyVariables } from '../../../src/operations/domains/plan-proxy.ts';
import { packProxyConfig } from '../../../src/operations/domains/sync-proxies.ts';
import { judgeRoute } from '../../../src/planning/domains/health.ts';
import { NO_PROXY } from '../../../src/swarm/domains/records.ts';
import { loadedDigest, PROBE_OPTIONS, probeRoutes } from '../../../src/swarm-agent/proxy/probe.ts';
import { TRAEFIK } from '../../e2e/acme.ts';
import { until } from '../../until.ts';

const TEMPLATE = path.join(import.meta.dirname, '../../../templates/proxy');
export const HOST = 'shop.example.test';

export const routeTo = (port, more = {}) => ({
  ...{ host: HOST, path: '', port, service: 'shop_web', stack: 'shop', isStopped: false },
  ...more,
});

/** Returns the port. The server is closed after the test. */
export async function listen(server, { host = '127.0.0.1', port = 0 } = {}) {
  const sockets = new Set();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => undefined)));
  await once(server.listen(port, host), 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    return new Promise((resolve) => server.close(resolve));
  });
  return server.address().port;
}

export async function freePort() {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

function install(folder, ports) {
  const { services, configs } = parse(readFileSync(path.join(TEMPLATE, 'compose.yaml'), 'utf8'));
  const plugin = path.join(folder, 'plugins-local/src/belt/respond');
  mkdirSync(plugin, { recursive: true });
  copyFileSync(path.join(TEMPLATE, 'respond.go'), path.join(plugin, 'respond.go'));
  writeFileSync(path.join(plugin, '.traefik.yml'), configs.manifest.content);
  writeFileSync(path.join(folder, 'routes.yml'), '{}');

  const variables = proxyVariables(NO_PROXY, []);
  const settings = Object.entries(services.traefik.environment).map(([name, value]) => [
    name,
    value ?? variables[name],
  ]);
  return {
    ...Object.fromEntries(settings),
    TRAEFIK_ENTRYPOINTS_WEB_ADDRESS: `127.0.0.1:${ports.http}`,
    TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS: `127.0.0.1:${ports.https}`,
    TRAEFIK_PROVIDERS_FILE_FILENAME: path.join(folder, 'routes.yml'),
  };
}

export async function startProxy() {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-traefik-'));
  const ports = { http: await freePort(), https: await freePort() };
  const child = spawn(TRAEFIK, [], { cwd: folder, env: install(folder, ports), stdio: 'ignore' });
  await once(child, 'spawn');
  const options = { ...PROBE_OPTIONS, ports, slowMs: 15_000 };

  const proxy = {
    folder,
    ports,
    /** Every service's tasks are on 127.0.0.1. */
    async serve(routes, { certificates = [], thumbprint = 'thumbprint' } = {}) {
      const { file, digest } = packProxyConfig({ routes, certificates, thumbprint }, 0);
      const rendered = String(gunzipSync(Buffer.from(file, 'base64')));
      writeFileSync(path.join(folder, 'next'), rendered.replaceAll(/tasks\.\w+\.:/g, '127.0.0.1:'));
      renameSync(path.join(folder, 'next'), path.join(folder, 'routes.yml'));
      await until('Traefik has loaded the routes', 60_000, async () => (await loadedDigest(options)) === digest);
    },
    /** belt's verdict on each route. By default the names are right, and the certificates are ignored. */
    async judge(routes, { limits, facts, withCertificate = false } = {}) {
      const probes = await probeRoutes(routes, { ...options, ...limits });
      const valid = { notBefore: Date.now(), notAfter: Date.now() + 1e10 };
      return routes.map((route) => {
        const probe = probes.find(({ site }) => site === route.host + route.path);
        return judgeRoute(route, {
          probes: new Map([['vps', withCertificate ? probe : { ...probe, certificate: valid }]]),
          ...{ lookup: { reach: 'ours' }, targets: ['192.0.2.1'], isManaged: false, orderError: null, now: Date.now() },
          ...facts,
        });
      });
    },
    /** A visitor's request. Its path is sent as it is. */
    async visit(at, { host = HOST, isPlain = false, ...more } = {}) {
      const request = (isPlain ? plainRequest : tlsRequest)({
        ...{ host: '127.0.0.1', port: isPlain ? ports.http : ports.https, path: at, agent: false },
        ...{ servername: host, headers: { host }, rejectUnauthorized: false, ...more },
      });
      const [response] = await once(request.end(), 'response');
      return { status: response.statusCode, location: response.headers.location, body: await text(response) };
    },
    async stop() {
      child.kill('SIGKILL');
      await once(child, 'exit');
      rmSync(folder, { recursive: true });
    },
  };
  return proxy;
}
