/** A site with a secret and a volume on servers that belt did not create. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import path from 'node:path';
import { expect } from 'vitest';

import { HandMadeSwarm } from '../hand-made-swarm.ts';
import { Session } from '../session.ts';
import { writeWebContext } from '../stack-images.ts';
import { until } from '../stage.ts';

const COMPOSE = `name: site
services:
  web:
    build: web
    stop_grace_period: 1s
    ports: [{ target: 80, published: '\${PORT:-8080}', mode: host }]
    volumes: ['data:/data']
    secrets: [password]
    environment: [EDITION]
volumes: { data: {} }
secrets: { password: { file: ./password } }
`;

export class Site extends HandMadeSwarm {
  /** With `kept`, the servers and folders of an earlier run are used. */
  async open(kept) {
    if (kept !== undefined) {
      this.provider = new Session(this.provider.cluster, path.join(kept, 'provider'));
      this.user = new Session('default', path.join(kept, 'user'));
      for (const { folder } of [this.provider, this.user]) mkdirSync(folder, { recursive: true });
    }
    if (existsSync(this.file('addresses.json'))) {
      this.addresses = JSON.parse(this.read('addresses.json'));
      return;
    }

    await this.createHosts();
    this.write('addresses.json', JSON.stringify(this.addresses));
    writeWebContext(this.file('web'), 'site');
    this.write('compose.yaml', COMPOSE);
    this.write('password', 'first');
    await this.user.belt(`swarm adopt --yes ${this.login('vps1')}`);
    await this.user.belt('deploy --healthy-for 1s');
  }

  /**
   * Runs the command once for each trigger, and kills it when its output matches a pattern or a check passes. Progress
   * is printed only every five seconds, so a shorter step requires a check.
   */
  async killAt(command, triggers, user = this.user) {
    for (const trigger of triggers) {
      const child = user.begin(command);
      const exit = once(child, 'exit');

      if (trigger instanceof RegExp) {
        child.stderr?.on('data', (text) => trigger.test(String(text)) && child.kill('SIGKILL'));
      } else {
        await until(String(trigger), 600_000, async () => child.exitCode !== null || trigger());
        child.kill('SIGKILL');
      }
      expect(await exit, String(trigger)).toEqual([null, 'SIGKILL']);
    }
  }

  async expectMatchingFile(user = this.user) {
    expect(JSON.parse(await user.belt('plan --json'))).toMatchObject({ steps: [], configuration: [], waits: [] });
  }

  page = async (name) => (await this.user.shell(`curl -s -m 5 --noproxy '*' ${this.addresses[name]}:8080`)).stdout;
  file = (name) => path.join(this.user.folder, name);
  read = (name) => readFileSync(this.file(name), 'utf8');
  write = (name, text) => writeFileSync(this.file(name), text);
  login = (name) => `root@${this.addresses[name]}`;
  json = async (command) => JSON.parse(await this.user.belt(`${command} --json`));
  cat = (file, user = this.user) => user.belt(`service exec web -- busybox cat ${file}`);
}
