/** Changes every key, observes what happens to an existing machine, and compares that with the key's declaration. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { SSHD_MISSING } from '../../ssh/sshd.ts';
import { openProject, startServerFor } from './beds.ts';
import { testKeysOn } from './on-cloud.ts';
import { ONLY_NEW, ROWS, rowsOn } from './rows.ts';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

test('every key has a case', () => {
  expect(ROWS.filter(({ bed }) => bed === undefined).map(({ table, key }) => `${table} ${key}`)).toEqual([]);
});

describe('on hetzner', () => testKeysOn('hetzner'));

describe.skipIf(SSHD_MISSING !== false)('on own servers', () => {
  async function openHost() {
    const project = openProject('driver: generic\n');
    onTestFinished(() => project.site.remove());
    await project.update(['concurrency=9']);
    const server = await startServerFor(project);
    onTestFinished(() => server[Symbol.asyncDispose]());

    const host = { name: 'h1', address: server.host, port: server.port, user: server.user };
    const hosts = (changes) => `generic.hosts=${JSON.stringify([{ ...host, ...changes }])}`;
    await project.update([hosts({})]);
    await project.belt(['create', 'any', 'h1']);
    const logIn = (exit = 0) => project.belt(['exec', 'h1', '--', 'echo "$USER $SSH_CONNECTION"'], exit);
    await logIn();
    return { ...project, server, hosts, logIn };
  }

  const OWN_LOGINS = {
    'generic.ssh_user': ({ hosts }) => [hosts({ user: undefined }), 'generic.ssh_user=typo'],
    'generic.hosts': ({ hosts }) => [hosts({ user: 'typo' })],
    user: ({ hosts }) => [hosts({ user: 'typo' })],
  };

  test.for(rowsOn('sshd').filter(({ table, block }) => table === 'host' || block === 'generic'))(
    '$key is used on an existing host',
    async ({ key, reach }) => {
      const bed = await openHost();
      expect(reach.via).toEqual(['login']);
      if (key === 'port') {
        const { port, [Symbol.asyncDispose]: stop } = await startServerFor(bed);
        onTestFinished(stop);
        await bed.update([bed.hosts({ port })]);
        // The other server has another host key.
        expect([bed.record('h1').sshPort, await bed.logIn(null)]).toEqual([port, expect.stringContaining('host key')]);
        return;
      }

      expect(await bed.update(OWN_LOGINS[key](bed), 5)).toContain('for user typo');
      await bed.logIn();

      await bed.update([...OWN_LOGINS[key](bed), '--allow-lockout']);
      expect([bed.record('h1').sshUser, await bed.logIn(255)]).toEqual(['typo', expect.stringContaining('user typo')]);

      await bed.update([bed.hosts({}), '--allow-lockout']);
      expect(await bed.logIn()).toContain(bed.server.user);
    },
  );

  test.for(rowsOn('host'))(
    "a host's $key is $reach.kind",
    async ({ table, key, value, reach, record = {}, logsIn }) => {
      const bed = await openHost();
      const output = await bed.update([table === 'host' ? bed.hosts({ [key]: value }) : `${key}=${value}`]);

      expect(bed.record('h1')).toMatchObject(record);
      expect(output.includes(`${key} ${ONLY_NEW}, not to h1`)).toBe(reach.kind === 'new');
      expect(output.includes(`keeps the former ${key} until you run: belt network apply`)).toBe(
        reach.kind === 'command',
      );
      if (logsIn) await bed.logIn();
    },
  );
});

describe('on a running swarm', () => {
  const GROUPS = {
    managers: { role: 'manager', topology: '1/1', size: '1gb', names: 'mg[0:9]' },
    web: { count: 1, size: '1gb' },
  };
  const project = openProject('driver: local\n');
  const declare = (keys, groups = GROUPS) =>
    project.write('belt.cluster.yml', `${keys}\ngroups: ${JSON.stringify(groups)}\n`);
  const readOn = (name, file) => project.belt(['exec', name, '--', `cat "$BELT_ROOT/${file}"`]);

  beforeAll(async () => {
    declare('');
    await project.belt(['apply', '--yes']);
  });
  afterAll(() => project.site.end());

  test.for(rowsOn('plan'))('$table key $key is $reach.kind', async ({ table, key, value, reach, group, without }) => {
    const name = group ?? 'web';
    if (table === 'group') declare('', { ...GROUPS, [name]: { ...GROUPS[name], [without]: undefined, [key]: value } });
    else declare(`${key}: ${value}`);
    const { steps, waits, notices } = await project.belt(['plan', '--json']);

    let observed = 'none';
    if (notices.some((notice) => notice.includes(`${key} ${ONLY_NEW}, not to web1`))) observed = 'new';
    if (waits.some(({ why }) => why.includes('Run: belt'))) observed = 'command';
    if (steps.length > 0) observed = steps.some((step) => step.do === 'destroy') ? 'replaces' : 'applied';
    expect(observed).toBe(reach.kind);
  });

  test('each key reaches the machines as declared', async () => {
    const rows = rowsOn('agents');
    declare(rows.map(({ key, value }) => `${key}: ${value}`).join('\n'));
    const outputs = [await project.belt(['plan']), await project.belt(['apply', '--yes'])];
    await project.belt(['create', '1gb', 'later']);

    for (const { key, reach, has, file } of rows) {
      let observed = has.test(await readOn('mg0', file)) ? 'applied' : 'none';
      if (observed === 'none' && has.test(await readOn('later', file))) observed = 'new';
      expect(observed, key).toBe(reach.kind);
      for (const output of outputs) expect(output.includes(`${key} ${ONLY_NEW}`), key).toBe(observed === 'new');
    }
    expect(outputs[0]).toContain('add the SSH key SHA256:');
  });
});

test.for(rowsOn('elsewhere'))(
  'the test that shows the effect of $table key $key still sets it',
  ({ name, test: file }) => {
    expect(readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')).toContain(name);
  },
);
