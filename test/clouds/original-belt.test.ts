/**
 * Runs every command and configuration published for the original belt (2016) in "Native Docker Clustering with Swarm",
 * chapters 1, 4 and 5. Each chapter has a directory with its `.belt.yaml`, and an account with its image and key.
 * `test/e2e/book.e2e.ts` runs the docker passthrough commands on real engines. This file only checks their arguments.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { splitLine } from '../../src/cli/args/split.ts';
import { withoutDoubledFlags } from '../../src/swarm/nodes/docker-line.ts';
import { startDigitalOcean, type DigitalOceanFake } from '../fakes/digitalocean/service.ts';
import { runScript } from './terminal-script.ts';

const CHAPTER_1 = '---\ndigitalocean:\nregion: sgp1\nimage: 18153887\nssh_user: root\nssh_key_fingerprint: 816630\n';
const CHAPTER_5 =
  'digitalocean:\nimage: "docker-1.12-rc4"\nregion: nyc3\nssh_key_fingerprint: "your SSH ID"\nssh_user: root\n';

/** A command with its current exit code and output, which is an error if the command is no longer supported. */
type Row = readonly [line: string, exit: number, says: RegExp];

const CHAPTERS: Readonly<Record<string, { readonly config: string; readonly rows: readonly Row[] }>> = {
  'chapter 1': {
    config: CHAPTER_1,
    rows: [
      // Ports are no longer open to the internet by default, so one extra command is required.
      ['belt create 512mb node[1:4]', 2, /allow_from.*\nnext: belt cluster update allow_from=me\n/],
      ['belt cluster update allow_from=203.0.113.7', 0, /allow_from set/],
      ['belt create 512mb node[1:4]', 0, /^node1 .* 512 +sgp1 +Ubuntu docker-1.12.1 +active$/m],
      ['belt ls', 0, /^node4 .* active$/m],
      ['belt active node1', 0, /^default\/node1$/m],
      ['belt ip node2', 0, /^\d+\.\d+\.\d+\.\d+$/m],
    ],
  },
  'chapter 4': {
    config: '',
    rows: [
      ['belt cluster new --driver digitalocean swarm2k', 0, /^Created cluster swarm2k and switched to it$/m],
      ['belt cluster ls', 0, /^CLUSTER +ACTIVE +LEADER +MASTERS +#NODES\nswarm2k +- +- +- +0 \/ 0$/m],
      ['belt use swarm2k', 0, /^Already using cluster swarm2k$/m],
      ['belt cluster update region=sgp1', 0, /region set/],
      ['belt cluster update image=18153887 ssh_key_fingerprint=816630 ssh_user=root', 0, /image set/],
      [
        'belt cluster update access_token=1b207',
        2,
        /must not be passed on the command line.*\nnext: belt cluster update/s,
      ],
      ['belt cluster update allow_from=203.0.113.7', 0, /allow_from set/],
      ['belt cluster config', 0, /^region +sgp1 /m],
      ['belt create 8192MB mg[0:2]', 0, /^mg2 .* 8192 +sgp1 /m],
      ['belt status --wait active=3', 0, /^active +3 +mg\[0:2\]$/m],
      ['belt active mg0', 0, /^swarm2k\/mg0$/m],
      ['echo --generic-ip-address=$(belt ip mg0)', 0, /^--generic-ip-address=\d+\.\d+\.\d+\.\d+$/m],
      ['belt ip influxdb', 1, /Machine influxdb not found.*\nnext: belt ls$/m],
    ],
  },
  'chapter 5': {
    config: CHAPTER_5,
    rows: [
      ['belt create 16gb mg[0:2]', 2, /ssh_key_fingerprint: must be the MD5 fingerprint or ID of an SSH key/],
      ["sed -i '/your SSH ID/d; s/docker-1.12-rc4/docker-20-04/' .belt.yaml", 0, /^$/],
      ['belt cluster update allow_from=203.0.113.7', 0, /allow_from set/],
      ['belt create 16gb mg[0:2]', 0, /^mg0 .* 16384 +nyc3 +docker-20-04 +active$/m],
      ['belt status --wait active=3', 0, /^active +3 +mg\[0:2\]$/m],
      ['belt create 512mb node[1:10]', 0, /^node10 .* active$/m],
      ['belt status --wait active=13', 0, /^active +13 +mg\[0:2\],node\[1:10\]$/m],
    ],
  },
};

describe('examples for the original belt (2016)', () => {
  let fake: DigitalOceanFake;
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-book-'));
  // Each test gets its own account, because belt refuses two clusters with the same name in one account.
  beforeEach(async () => {
    fake = await startDigitalOcean({ token: 'right' });
    const { account } = fake;
    const key = account.addKey(
      'mine',
      'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFNwZWNpbWVuS2V5T2ZBUmVhZGVyT2ZUaGVCb29r me',
    );
    account.keys.set(816630, { ...key, id: 816630 });
    account.snapshots.set('18153887', {
      id: '18153887',
      name: 'Ubuntu docker-1.12.1',
      droplet: { region: 'sgp1' } as never,
      readyMs: 0,
      tags: [],
    });
  });
  afterEach(() => fake.close());
  afterAll(() => rmSync(folder, { recursive: true }));

  test.each(Object.entries(CHAPTERS))(
    '%s',
    async (name, { config, rows }) => {
      const home = mkdtempSync(path.join(folder, `${name.replace(' ', '-')}-`));
      if (config !== '') writeFileSync(path.join(home, '.belt.yaml'), config);
      const env = { DIGITALOCEAN_ACCESS_TOKEN: 'right', DIGITALOCEAN_API_URL: fake.apiUrl };
      const { results } = await runScript(rows.map(([command]) => command).join('\n'), home, env);
      expect(results.map(({ command, exit, output }) => [command, exit, output])).toEqual(
        rows.map(([command, exit, output]) => [command, exit, expect.stringMatching(output)]),
      );
    },
    300_000,
  );
});

describe('commands passed through to docker', () => {
  const ip = '128.199.105.119';
  test.each([
    ['belt docker version', null, 'version'],
    ['belt docker swarm init', null, 'swarm init'],
    [`belt --host node2 docker swarm join ${ip}:2377`, 'node2', `swarm join ${ip}:2377`],
    ['belt docker node ls', null, 'node ls'],
    ['belt docker service create --name nginx --replicas 2 -p 80:80 nginx', null, undefined],
    ['belt docker service ls', null, 'service ls'],
    ['belt docker service scale nginx=4', null, 'service scale nginx=4'],
    [`belt docker swarm init --advertise-addr ${ip}`, null, `swarm init --advertise-addr ${ip}`],
    // The second --token is a misprint in the published example.
    [
      `belt --host mg[1:2] docker swarm join --token --token SWMTKN-1-1 ${ip}:2377`,
      'mg[1:2]',
      `swarm join --token SWMTKN-1-1 ${ip}:2377`,
    ],
  ])('%s', (command, host, expected) => {
    const { entry, own, rest } = splitLine(command.split(' ').slice(1), ALL_COMMANDS);
    expect([entry?.path, own, withoutDoubledFlags(rest).join(' ')]).toEqual([
      'docker',
      host === null ? [] : ['--host', host],
      expected ?? command.replace('belt docker ', ''),
    ]);
  });

  test('belt handles swarm join node1 node[2:4] itself', () => {
    expect(splitLine(['swarm', 'join', 'node1', 'node[2:4]'], ALL_COMMANDS).entry?.path).toBe('swarm join');
  });
});
