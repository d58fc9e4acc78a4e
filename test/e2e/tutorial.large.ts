/** Follows docs/tutorials/application.md on real engines, with PostgreSQL, Traefik, Pebble, Knot and MinIO. */
import { cpSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ZONE } from '../domains/knot.ts';
import { Reader, sectionsOf, Terminal } from '../tutorial.ts';
import { startDomainRig } from './domain-rig.ts';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { startMinio } from './minio.ts';
import { asOneSession } from './one-session.ts';
import { noMesh, sh, skipReason } from './stage.ts';
import { buildTutorialImages } from './tutorial-images.ts';

const SECTIONS = sectionsOf('docs/tutorials/application.md');
const NAMES = ['shop', 'blog', 'staging'];
const AGE_KEY = /age1\w{58}/g;
/** The IDs and times of backups, and whether the colleague's build is another image. */
const VARYING = /\d{8}-\d{6}|[\d-]{10}T[\d:.]+Z|\d+ images/g;
const BUILT_IMAGES = ['belt-test-tutorial-shop', 'belt-test-tutorial-staging'];
const OVERRIDE = {
  services: {
    // Other tests on this engine may have an image shop-web.
    web: { image: 'belt-test-tutorial-$COMPOSE_PROJECT_NAME' },
    // Without IPVS, a virtual address leads nowhere.
    db: noMesh === null ? {} : { deploy: { endpoint_mode: 'dnsrr' } },
  },
};

/** belt builds an image only if it is missing. */
const removeBuiltImages = () => sh('docker', ['image', 'rm', '--force', ...BUILT_IMAGES]);

describe.skipIf(skipReason !== null)('the application tutorial', () => {
  let hosts;
  let rig;
  let store;
  let images;
  let reader;
  let you;
  asOneSession();

  const home = (...names) => path.join(hosts.user.folder, ...names);
  const colleagueHome = (...names) => path.join(hosts.provider.folder, 'colleague', ...names);

  async function succeed(command) {
    const { code, output } = await you.run(command);
    expect(code, output).toBe(0);
    return output;
  }

  /** Replaces the page's examples, so that no command can reach a stranger's address or domain. */
  function adapt(text) {
    const values = {
      ...images,
      'https://s3.example.com': store.url,
      YOUR_KEY_ID: store.env.AWS_ACCESS_KEY_ID,
      YOUR_SECRET: store.env.AWS_SECRET_ACCESS_KEY,
      'example.com': ZONE,
      '203.0.113.5': hosts.addresses.vps1,
      '203.0.113.6': hosts.addresses.vps2,
      '203.0.113.8': hosts.addresses.vps3,
      '203.0.113.9': hosts.addresses.vps4,
      '~/colleague.age': colleagueHome('colleague.age'),
    };
    let adapted = text.replaceAll(AGE_KEY, (example) => reader.transcript.match(AGE_KEY)?.at(-1) ?? example);
    for (const [example, value] of Object.entries(values)) adapted = adapted.replaceAll(example, value);
    expect(adapted).not.toContain('203.0.113.');
    return adapted;
  }

  /** Sets the DNS records, and makes curl follow them and trust Pebble. */
  async function pointNamesTo(server) {
    const address = hosts.addresses[server];
    for (const name of NAMES) await rig.knot.point(name, address);

    writeFileSync(home('roots.pem'), rig.tls().ca);
    const options = ['-sS', '--noproxy *', `--connect-to ::${address}:`, `--cacert ${home('roots.pem')}`];
    writeFileSync(home('.curlrc'), options.join('\n'));
  }

  /** What the reader or the internet provides before a section. */
  const BEFORE = {
    async 'Deploy with HTTPS'() {
      const { image, acme_server, acme_ca, resolvers } = rig.settings;
      await succeed(
        `belt proxy config --image ${image} --acme-server ${acme_server} --acme-ca ${acme_ca} --resolver ${resolvers}`,
      );
      writeFileSync(home('shop/compose.override.yaml'), JSON.stringify(OVERRIDE));
      await removeBuiltImages();
    },
    async 'Add a colleague'() {
      const isCommitted = (file) => !['.belt', 'db_password.txt'].includes(path.basename(file));
      cpSync(home('shop'), colleagueHome('shop'), { recursive: true, filter: isCommitted });
      await removeBuiltImages();
    },
    async 'Recover on new servers'() {
      await sh('docker', ['kill', hosts.provider.container('vps1'), hosts.provider.container('vps2')]);
      await pointNamesTo('vps3');
    },
  };

  beforeAll(async () => {
    hosts = new HandMadeSwarm(['vps1', 'vps2', 'vps3', 'vps4'], 'tutorial-provider');
    await hosts.createHosts();
    images = await buildTutorialImages(hosts.provider.folder);

    const [, gateway] = /via (\S+)/.exec(await hosts.on('vps1', 'ip route show default'));
    rig = await startDomainRig(hosts.provider.folder, gateway);
    store = await startMinio(hosts.provider.folder, gateway);
    await pointNamesTo('vps1');

    you = new Terminal(home(), hosts.user.env);
    const colleague = new Terminal(colleagueHome('shop'), { ...hosts.user.env, HOME: colleagueHome() });
    reader = new Reader({ '': you, colleague }, { adapt, varying: VARYING, log: console.log });
  });
  afterAll(async () => {
    await store?.stop();
    await rig?.stop();
    await hosts?.close();
    await removeBuiltImages();
  });

  test('prepares only sections that exist', () => {
    expect([...SECTIONS.keys()]).toEqual(expect.arrayContaining(Object.keys(BEFORE)));
  });

  for (const [heading, text] of SECTIONS)
    if (text.includes('```'))
      test(heading, async () => {
        await BEFORE[heading]?.();
        await reader.follow(text);
      });
});
