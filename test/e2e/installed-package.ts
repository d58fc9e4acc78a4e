/** belt as a user installs it: packed by npm, with an empty cache. */
import path from 'node:path';
import { expect } from 'vitest';

import { ROOT } from '../install/context.ts';

/** Installs the package into the session's folder, and makes it the session's belt. Returns the package's folder. */
export async function installPackage(session, registry) {
  const { folder, env } = session;
  const prefix = path.join(folder, 'prefix');

  // `npm run` passes on its settings, and puts the checkout's programs on the PATH.
  for (const name of Object.keys(env)) if (/^npm_/i.test(name)) delete env[name];
  const systemPath = env.PATH.split(':').filter((one) => !one.includes('node_modules'));
  Object.assign(env, {
    PATH: [`${prefix}/bin`, ...systemPath].join(':'),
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
