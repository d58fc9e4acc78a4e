/** Follows docs/tutorials/application.md on stock servers, with Compose, PostgreSQL, Traefik, Pebble, Knot and MinIO. */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ZONE } from '../domains/knot.ts';
import { Reader, sectionsOf, Terminal } from '../tutorial.ts';
import { StockSite } from '../vm/stock/site.ts';
import { skipReason, until } from './stage.ts';
import { buildTutorialImages } from './tutorial-images.ts';

const SECTIONS = sectionsOf('docs/tutorials/application.md');
const NAMES = ['shop', 'blog', 'staging'];
const AGE_KEY = /age1\w{58}/g;
/** The IDs and times of backups, and whether the colleague's build is another image. */
const VARYING = /\d{8}-\d{6}|[\d-]{10}T[\d:.]+Z|\d+ images/g;
const PLUGINS = '/usr/local/lib/docker/cli-plugins';

describe.skipIf(skipReason !== null)('the application tutorial', () => {
  const site = new StockSite();
  let images;
  let reader;
  let you;
  /** The number of the server that is the manager. */
  let manager = 1;

  const home = (...names) => path.join(site.operator.home, ...names);
  const colleagueHome = (...names) => home('colleague', ...names);

  /** Replaces the page's examples, so that no command can reach a stranger's address or domain. */
  function adapt(text) {
    const values = {
      ...images,
      'https://s3.example.com': site.s3.url,
      YOUR_KEY_ID: site.s3.env.AWS_ACCESS_KEY_ID,
      YOUR_SECRET: site.s3.env.AWS_SECRET_ACCESS_KEY,
      'example.com': ZONE,
      '203.0.113.5': site.servers.addressOf(1),
      '203.0.113.6': site.servers.addressOf(2),
      '203.0.113.7': site.servers.addressOf(3),
      '10.0.0.0/24': site.servers.network.privateRange,
      '~/colleague.age': colleagueHome('colleague.age'),
    };
    let adapted = text.replaceAll(AGE_KEY, (example) => reader.transcript.match(AGE_KEY)?.at(-1) ?? example);
    for (const [example, value] of Object.entries(values)) adapted = adapted.replaceAll(example, value);
    expect(adapted).not.toContain('203.0.113.');
    return adapted;
  }

  /** Sets the DNS records, and makes curl follow them and trust Pebble. */
  async function pointNamesTo(at) {
    const address = site.servers.addressOf(at);
    for (const name of NAMES) await site.rig.knot.point(name, address);

    const options = ['-sS', '--noproxy *', `--connect-to ::${address}:`, `--cacert ${home('roots.pem')}`];
    writeFileSync(home('.curlrc'), options.join('\n'));
  }

  /** OpenSSH ignores $HOME, so `ssh` and `scp` are given the operator's files. */
  function wrapOpenSsh() {
    const knownHosts = `-oUserKnownHostsFile=${home('.ssh/known_hosts')} -oStrictHostKeyChecking=accept-new`;
    for (const program of ['ssh', 'scp']) {
      const script = `#!/bin/sh\nexec /usr/bin/${program} -F none -i ${site.operator.keyFile} ${knownHosts} "$@"\n`;
      writeFileSync(home('bin', program), script, { mode: 0o755 });
    }
  }

  /** A stock server reaches no mirror or registry, so it gets Compose, buildx and the base images from the operator. */
  async function installCompose(at) {
    const plugins = await site.run(`docker info -f '{{range .ClientInfo.Plugins}}{{.Path}} {{end}}'`);
    for (const inputFile of plugins.trim().split(' ')) {
      const install = `install -D /dev/stdin ${PLUGINS}/${path.basename(inputFile)}`;
      await site.servers.run(at, install, { inputFile });
    }

    const inputFile = home('images.tar');
    await site.run(`docker save -o ${inputFile} ${images['node:26-alpine']} ${images['postgres:17']}`);
    await site.servers.run(at, 'docker load', { inputFile, timeoutMs: 600_000 });
  }

  /** What the reader or the internet provides before a section. */
  const BEFORE = {
    // A developer has run the project, so its image exists without belt's label.
    'Move the project to belt': () => site.run('docker compose build --quiet', you.cwd),
    'Deploy with HTTPS'() {
      const { image, acme_server, acme_ca, resolvers } = site.rig.settings;
      const authority = `--acme-server ${acme_server} --acme-ca ${acme_ca}`;
      return site.run(`belt proxy config --yes --image ${image} ${authority} --resolver ${resolvers}`, you.cwd);
    },
    'Add a server': () => site.servers.start(2),
    async 'Add a colleague'() {
      const isCommitted = (file) => !/^\.(belt$|env)/.test(path.basename(file));
      cpSync(you.cwd, colleagueHome('shop'), { recursive: true, filter: isCommitted });
      writeFileSync(colleagueHome('shop/.env'), 'DB_PASSWORD=other\n');

      await site.run("mkdir .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519", colleagueHome());
      const inputFile = colleagueHome('.ssh/id_ed25519.pub');
      await site.servers.run(1, 'cat >>/home/admin/.ssh/authorized_keys', { inputFile });
    },
    async 'Recover on a new server'() {
      await Promise.all([1, 2].map((at) => site.servers.destroy(at)));
      manager = 3;
      await site.servers.start(3);
      await pointNamesTo(3);
    },
  };

  beforeAll(async () => {
    await site.open();
    // The page exports the store's credentials itself, so the terminals do not get those of `startInternet()`.
    const env = { ...site.operator.env, DOCKER_CONFIG: home('.docker') };
    await Promise.all([site.servers.start(1), site.startInternet()]);
    images = await buildTutorialImages(home('images'), env);
    await installCompose(1);
    await pointNamesTo(1);
    wrapOpenSsh();

    mkdirSync(home('projects'));
    you = new Terminal(home('projects'), env);
    const colleague = new Terminal(colleagueHome('shop'), { ...env, HOME: colleagueHome() });
    reader = new Reader({ '': you, colleague }, { adapt, varying: VARYING, log: console.log });
  });
  afterAll(() => site.close());

  test('prepares only sections that exist', () => {
    expect([...SECTIONS.keys()]).toEqual(expect.arrayContaining(Object.keys(BEFORE)));
  });

  for (const [heading, text] of SECTIONS)
    if (text.includes('```'))
      test(heading, async ({ onTestFailed }) => {
        onTestFailed(() => site.printLogs(manager));
        await BEFORE[heading]?.();
        await reader.follow(text);
      });

  test('the shop still answers after a detached server reboots', async ({ onTestFailed }) => {
    onTestFailed(() => site.printLogs(manager));
    await site.servers.run(manager, 'sync');
    await site.servers.kill(manager);
    await site.servers.start(manager);

    const answers = async () => (await you.run(`curl -m 20 https://shop.${ZONE}`)).output.includes('Orders: tea');
    await until('the shop answers', 600_000, answers);
  });
});
