/** belt as a user installs it: packed by npm, run by the newest Node.js, with an empty cache. Requires `.ci/node`. */
import { once } from 'node:events';
import { createReadStream, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { expect } from 'vitest';

import { lockedRuntimes } from '../../src/bootstrap/runtime-program.ts';
import { ROOT } from '../install/context.ts';

const DOWNLOADS = '/opt/belt-node';

export const NEWEST_NODE = `${DOWNLOADS}/bin/node`;
export const PINNED = lockedRuntimes(ROOT).find(({ name }) => name === `node-linux-${process.arch}`);
export const PINNED_FILE = `${DOWNLOADS}/${PINNED.name}-${PINNED.version}.tgz`;

/** An npm registry on loopback that has only the pinned runtime. It drops every request while `isDown` is set. */
export async function startRegistry() {
  const { name, version, integrity } = PINNED;
  const server = createServer((request, response) => {
    if (registry.isDown) return request.socket.destroy();
    if (request.url.endsWith('.tgz')) return createReadStream(PINNED_FILE).pipe(response);

    const dist = { integrity, tarball: `${registry.url}/${path.basename(PINNED_FILE)}` };
    response.end(JSON.stringify({ name, versions: { [version]: { name, version, dist } } }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');

  const registry = { url: `http://127.0.0.1:${server.address().port}`, isDown: false, close: () => server.close() };
  return registry;
}

/** Installs the package into the session's folder, and makes it the session's belt. Returns the package's folder. */
export async function installPackage(session, registry) {
  if (![NEWEST_NODE, PINNED_FILE].every(existsSync)) throw new Error('The newest Node.js is missing. Run .ci/node.');
  const { folder, env } = session;
  const prefix = path.join(folder, 'prefix');

  // `npm run` passes on its settings, and puts the checkout's programs on the PATH.
  for (const name of Object.keys(env)) if (/^npm_/i.test(name)) delete env[name];
  const systemPath = env.PATH.split(':').filter((one) => !one.includes('node_modules'));
  Object.assign(env, {
    PATH: [`${prefix}/bin`, path.dirname(NEWEST_NODE), ...systemPath].join(':'),
    XDG_CACHE_HOME: path.join(folder, 'cache'),
    npm_config_cache: path.join(folder, 'cache/npm'),
    npm_config_registry: registry.url,
    npm_config_noproxy: '127.0.0.1',
    npm_config_update_notifier: 'false',
  });

  // A build replaces `dist/`, which other tests read, so it runs in a clone with the working tree's files.
  const { code, stderr } = await session.shell(`set -eo pipefail
    git -c safe.directory='*' clone -q --shared --no-checkout '${ROOT}' clone
    (cd '${ROOT}' && git -c safe.directory='*' ls-files -zco --exclude-standard | tar -c --null --ignore-failed-read -T -) | tar -xC clone
    cp -al '${ROOT}/node_modules/.' clone/node_modules 2>/dev/null || cp -a '${ROOT}/node_modules/.' clone/node_modules
    (cd clone && npm pack --loglevel=error --pack-destination ..)
    rm -rf clone
    npm install --global --prefix '${prefix}' --offline --no-audit ./swarmbelt-*.tgz`);
  expect(code, stderr).toBe(0);

  session.program = `${prefix}/bin/belt`;
  return `${prefix}/lib/node_modules/swarmbelt`;
}
