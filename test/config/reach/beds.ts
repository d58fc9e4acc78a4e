/** Projects in which a setting can be changed, and its effect observed. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';

import { run } from '../../../src/cli/run.ts';
import { openContext } from '../../../src/operations/apply/open-context.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { EVERY_CLOUD } from '../../clouds/every-cloud.ts';
import { CrashSite } from '../../crash/crash.ts';
import { startSshd } from '../../ssh/sshd.ts';

export function openProject(config, env = {}) {
  const site = new CrashSite();
  const { signal } = new AbortController();
  const ports = { cwd: site.folder, env: { ...site.env, ...env }, now: Date.now, signal };
  const write = (file, text) => writeFileSync(path.join(site.folder, file), text);
  write('.belt.yml', config);

  /** Resolves with stdout and stderr together. A null `exit` accepts any. */
  async function belt(words, exit = 0) {
    const printed = { stdout: '', stderr: '' };
    const into = (stream) => ({ write: (part) => void (printed[stream] += String(part)) });
    const code = await run(words, { stdout: into('stdout'), stderr: into('stderr'), stdin: null }, ports, '0');
    if (exit !== null) expect(code, `belt ${words.join(' ')}\n${printed.stdout}${printed.stderr}`).toBe(exit);
    return words.includes('--json') ? JSON.parse(printed.stdout) : printed.stdout + printed.stderr;
  }

  const workspace = () => new Workspace(ports, SILENT, {}, 'plan');
  return {
    site,
    belt,
    write,
    workspace,
    read: (file) => readFileSync(path.join(site.folder, file), 'utf8'),
    update: (words, exit = 0) => belt(['cluster', 'update', ...words], exit),
    record: (name) => workspace().cluster().state.machines[name],
  };
}

const isWrite = ({ method, name }) => method !== 'GET' && !/^(Describe|Get)|token/i.test(name);

/** A cluster with the machine m0 on a cloud's fake. */
export async function openCloudBed(name) {
  const cloud = await EVERY_CLOUD[name](100);
  cloud.limitTo?.(1000);
  // A region in the environment would override the one that a case sets.
  const { OS_REGION_NAME: _, ...env } = cloud.env;
  const project = openProject(
    `driver: ${name}\nregion: ${cloud.region}\nallow_from: [anywhere]\n${name}: { ${cloud.block} }\n`,
    env,
  );
  project.write('first-boot.yaml', '#cloud-config\nruncmd: [touch /written-at-first-boot]\n');
  project.write('belt.cluster.yml', 'groups: { m: { role: manager, topology: 1/1, size: 2gb } }\n');

  /** What `act` returns, and the requests that the cloud receives meanwhile. */
  async function watch(act) {
    const requests = [];
    const watcher = (request) => {
      const { method, path: url, query, body } = request;
      const text = `${method} ${url}${query.size > 0 ? `?${query}` : ''} ${body}`;
      if (isWrite(request)) requests.push(name === 'ec2' ? decodeURIComponent(text) : text);
    };
    cloud.fake.watchers.add(watcher);
    try {
      return { output: await act(), requests };
    } finally {
      cloud.fake.watchers.delete(watcher);
    }
  }

  let created = 0;
  function create({ count = 1, size = '2gb', region, fails = false } = {}) {
    const names = Array.from({ length: count }, () => `m${created++}`);
    const place = region === undefined ? [] : ['--region', region];
    return project.belt(['create', size, ...names, ...place, '--yes'], fails ? null : 0);
  }

  /** A machine is replaced if it lacks its group's hash, or is outside the group's regions. */
  async function specification() {
    const { desired } = await openContext(project.workspace());
    return desired.groups.map(({ mark, regions }) => ({ mark, regions }));
  }

  async function close() {
    await cloud.close();
    project.site.remove();
  }

  const { requests: firstOrder } = await watch(create);
  return { ...project, cloud, firstOrder, watch, create, specification, close };
}

/** An OpenSSH server that accepts the cluster's key, and only for the user who runs the tests. */
export function startServerFor({ read }) {
  return startSshd({
    authorizedKeys: [read('.belt/default/ssh_key.pub').trim()],
    addresses: ['127.0.0.1', '127.0.0.2'],
  });
}

/** Points the record of a fake's machine at an OpenSSH server, until the cloud is listed again. */
export function connectTo({ workspace }, name, { host, port, hostKeys }) {
  return workspace().change(({ store }) =>
    store.change((state) => {
      Object.assign(state.machines[name], { publicIpv4: host, sshPort: port, status: 'active' });
      state.hostKeys[name] = { keys: [hostKeys.ed25519], source: 'told', pinnedAt: '' };
    }),
  );
}
