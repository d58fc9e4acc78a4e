/** What the internet provides for a domain, on the gateway of a cluster's network: DNS, a CA and Traefik's image. */
import { appendFileSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { startKnot, ZONE } from '../domains/knot.ts';
import { startUnbound } from '../domains/unbound.ts';
import { fetchTls, startPebble } from './acme.ts';

export const TRAEFIK_IMAGE = 'belt-test-proxy';

/** Knot on port 53 behind Unbound, which remembers a missing name for an hour. */
async function startCachedDns(folder, gateway) {
  const knot = await startKnot(path.join(folder, 'knot'), gateway, { isPublic: true, port: 53 });
  const stubs = { [ZONE]: knot.access.env.DNS_SERVER };
  return { knot, cache: await startUnbound(path.join(folder, 'unbound'), { host: gateway, port: 8054, stubs }) };
}

/** `env` selects the engine that gets Traefik's image. */
export async function startDomainRig(folder, gateway, { env, isCached = false } = {}) {
  const { knot, cache } = isCached
    ? await startCachedDns(folder, gateway)
    : { knot: await startKnot(path.join(folder, 'knot'), gateway) };
  // A kept cluster still has the certificates of an earlier run's CA.
  const roots = path.join(folder, 'roots.pem');
  const rig = {
    knot,
    cache,
    /** A new CA, whose certificates last for `lifetime` seconds. */
    async startAuthority(lifetime) {
      await rig.pebble?.stop();
      rig.pebble = await startPebble(path.join(folder, 'pebble'), gateway, null, { resolver: knot.server, lifetime });
      appendFileSync(roots, await rig.pebble.root());
    },
    /** The options of a request for the site `name` that trusts only these CAs. */
    tls: (name, host) => ({
      host,
      servername: `${name}.${ZONE}`,
      headers: { host: `${name}.${ZONE}` },
      ca: readFileSync(roots),
    }),
    fetch: (name, host, at = '/') => fetchTls({ ...rig.tls(name, host), path: at }),
    /** Gives the image's tag a new build, with one more variable. */
    updateImage: (variable) => rig.pebble.buildTraefik(TRAEFIK_IMAGE, env, variable),
    async stop() {
      await rig.pebble.stop();
      await rig.knot.stop();
      await cache?.stop();
    },
  };

  await rig.startAuthority();
  await rig.pebble.buildTraefik(TRAEFIK_IMAGE, env);
  rig.settings = {
    image: TRAEFIK_IMAGE,
    acme_server: rig.pebble.directory,
    acme_ca: rig.pebble.caFile,
    resolvers: [(cache ?? knot).server],
  };
  return rig;
}
