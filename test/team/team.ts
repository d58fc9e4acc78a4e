/** A team with a store. Each command runs in a new checkout and a new home, with only the secrets of its environment. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { parse, stringify } from 'yaml';

import { createDriver } from '../../drivers/local/driver.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { startStoreProxy } from '../fakes/unavailable-store.ts';
import { BELT, MAIN } from '../program.ts';
import { LOOPBACK_ONLY, SHARED_CACHE } from '../shared-cache.ts';
import { KEY, startMinio } from '../stores/servers.ts';
import { assertStored } from './new-checkout.ts';

const { signal } = new AbortController();

async function newMember() {
  const secret = await generateX25519Identity();
  return { secret, key: await identityToRecipient(secret) };
}

/** With `checksStore`, every command that must succeed is followed by the check of new-checkout.ts. */
export async function startTeam({ topology = '3/1', workers = 1, usesBucket = true, checksStore = false } = {}) {
  const root = mkdtempSync(path.join(tmpdir(), 'belt-team-'));
  const minio = usesBucket ? await startMinio(root) : null;
  const proxy = minio && (await startStoreProxy(minio.url));
  const people = { admin: await newMember(), ci: await newMember(), bob: await newMember(), review: await newMember() };
  const store = usesBucket ? 's3://backups/shop' : path.join(root, 'store');
  if (!usesBucket) mkdirSync(store);

  /** The repository's cluster file. Tests edit it between commands. */
  const file = {
    cluster: 'shop',
    driver: 'local',
    store,
    members: {
      admin: people.admin.key,
      ci: people.ci.key,
      bob: people.bob.key,
      review: { key: people.review.key, role: 'reader' },
    },
    groups: {
      managers: { role: 'manager', topology, size: '512mb', names: 'mg[0:9]' },
      web: { count: workers, size: '512mb', names: 'node[1:9]' },
    },
  };

  const machines = path.join(root, 'machines');
  const env = {
    PATH: process.env.PATH,
    ...SHARED_CACHE,
    ...LOOPBACK_ONLY,
    BELT_LOCAL_HOME: machines,
    ...(proxy && { AWS_ACCESS_KEY_ID: KEY.id, AWS_SECRET_ACCESS_KEY: KEY.secret, AWS_ENDPOINT_URL: proxy.url }),
  };

  /** A directory that stays, like one on a member's laptop. `pull()` updates its cluster file. */
  function checkout(who) {
    const folder = mkdtempSync(path.join(root, `${who}-`));
    const keys = path.join(folder, '.belt/shop');
    const pull = (content = file) => writeFileSync(path.join(folder, 'belt.cluster.yml'), stringify(content));
    pull();

    const belt = (command, options) => run(process.execPath, [MAIN, ...command.split(' ')], options);

    /** Runs the step of a workflow in examples/ci that uses belt, as GitHub's `shell: bash` does. */
    function workflow(name) {
      const { jobs } = parse(readFileSync(new URL(`../../examples/ci/${name}.yml`, import.meta.url), 'utf8'));
      return shell(jobs[name].steps.find((one) => one.env?.BELT_IDENTITY).run);
    }

    function shell(script) {
      const more = { PATH: `${path.dirname(BELT)}:${env.PATH}`, GITHUB_STEP_SUMMARY: path.join(folder, 'summary') };
      return run('bash', ['-eo', 'pipefail', '-c', script], { more });
    }

    async function run(program, args, { onSpawn = (_child) => {}, more = {} } = {}) {
      const child = spawn(program, args, {
        cwd: folder,
        env: { ...env, HOME: path.join(folder, 'home'), BELT_IDENTITY: people[who]?.secret, ...more },
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      onSpawn(child);
      const output = { stdout: '', stderr: '' };
      for (const name of ['stdout', 'stderr'])
        child[name].on('data', (chunk) => {
          output[name] += chunk;
        });
      // An agent that the command has started may keep the pipes open.
      const [code] = await once(child, 'exit');
      await new Promise((resolve) => setImmediate(resolve));
      child.stdout.destroy();
      child.stderr.destroy();
      if (process.env.BELT_TEST_VERBOSE)
        console.log(`${who}$ belt ${args.slice(1).join(' ')}  # ${code}\n${output.stdout}${output.stderr}`);
      return { code, ...output };
    }

    async function done(command) {
      const result = await belt(command);
      if (result.code !== 0) throw new Error(`${who}: belt ${command} exited with ${result.code}: ${result.stderr}`);
      if (checksStore) await assertStored({ keys, workspace }, people[who]?.secret, command);
      return result;
    }

    /** For a test that calls belt's functions in this checkout. */
    function workspace() {
      const own = { ...env, HOME: path.join(folder, 'home'), BELT_IDENTITY: people[who]?.secret };
      return new Workspace({ cwd: folder, env: own, now: Date.now, signal }, SILENT, { cluster: 'shop' }, 'ls');
    }
    return { workspace, folder, keys, pull, belt, done, shell, workflow };
  }

  const driver = createDriver({ home: machines, ssh_port: 2222 });
  const list = () => driver.list({ cluster: 'shop', clusterId: null }, signal);

  /** Destroys machines behind belt's back. Default: all. */
  async function lose(...names) {
    const lost = (await list()).filter(({ name }) => names.length === 0 || names.includes(name));
    await driver.destroy(
      lost.map(({ id }) => id),
      signal,
    );
  }

  return {
    root,
    people,
    file,
    proxy,
    checkout,
    list,
    lose,
    /** Runs a command in a checkout that is never used again. */
    job: (who, command) => checkout(who).done(command),
    async close() {
      await lose();
      proxy?.close();
      await minio?.stop();
      rmSync(root, { recursive: true, force: true });
    },
  };
}

export async function readyNodes(team, who = 'ci') {
  const nodes = JSON.parse((await team.job(who, 'swarm nodes --json')).stdout);
  return nodes.flatMap(({ name, status }) => (status === 'ready' ? [name] : [])).sort();
}
