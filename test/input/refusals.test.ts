/** Dry runs refuse what real runs refuse, suggestions work, and secrets are not printed. */
import { existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { describe, expect, test } from 'vitest';

import { evaluateConfig } from '../../src/bootstrap/evaluate-config.ts';
import { withoutTemplates } from '../../src/operations/remote/ansible-inventory.ts';
import { hostFacts } from '../bootstrap/host-lines.ts';
import { INSTANT_EC2, startEc2 } from '../fakes/ec2/service.ts';
import { backupOf } from './backup.ts';
import { HEAD, project } from './project.ts';

const run = (fixture, command) => fixture.belt(...command.split(' '));
const refusal = (text) => ({ exit: 2, stderr: expect.stringMatching(text) });

describe('validation', () => {
  test("rm in a nested project does not report the parent's machine as gone", async () => {
    using fixture = project({ 'nested/.belt.yml': 'driver: local\n' });
    await run(fixture, 'create 512mb node1');
    fixture.cwd = fixture.at('nested');

    for (const flag of ['--dry-run', '--yes']) {
      const { exit, stdout, stderr } = await run(fixture, `rm node1 ${flag}`);
      expect([exit === 0, stdout]).toEqual([false, '']);
      expect(stderr).toContain(fixture.at('.belt/default'));
    }
    expect(fixture.cloud.names()).toEqual(['node1']);
  });

  test('a dangling hook stops rm and its dry run', async () => {
    using fixture = project({ '.belt/hooks/README': '' });
    await run(fixture, 'create 512mb node1');
    symlinkSync('gone', fixture.at('.belt/hooks/pre-rm'));
    for (const flag of ['--dry-run', '--yes'])
      expect(await run(fixture, `rm node1 ${flag}`)).toMatchObject(refusal(/pre-rm is a broken link/));
    expect((await run(fixture, 'ls -q')).stdout).toBe('node1\n');
  });

  test.each([
    ['#!/bin/sh\r\ntrue\r\n', /CRLF/],
    ['#!/no/such/shell\n', /requires \/no\/such\/shell/],
  ])('the hook %j stops create, its dry run and plan', async (content, cause) => {
    using fixture = project({ 'belt.cluster.yml': HEAD });
    fixture.write('.belt/hooks/pre-create', content, 0o755);
    for (const command of ['create 512mb a1', 'create 512mb a1 --dry-run', 'plan'])
      expect(await run(fixture, command)).toMatchObject(refusal(cause));
  });

  test('a hook with a file extension is reported', async () => {
    using fixture = project({ '.belt/hooks/pre-create.sh': '' });
    expect((await run(fixture, 'create 512mb a1')).stderr).toMatch(/pre-create\.sh.*without a file extension/);
  });

  test('user data that is too large or invalid is refused before anything is recorded', async () => {
    const fake = await startEc2(INSTANT_EC2);
    const config = 'driver: ec2\nallow_from: 203.0.113.7\ncloud_init: init.yml\n';
    using fixture = project({ '.belt.yml': config, 'belt.cluster.yml': HEAD });
    Object.assign(fixture.env, {
      AWS_ACCESS_KEY_ID: 'AKIAFAKE',
      AWS_SECRET_ACCESS_KEY: 'x',
      AWS_ENDPOINT_URL: fake.url,
    });
    try {
      for (const [text, cause] of [
        [`a: ${'x'.repeat(16_000)}`, /limit of 16,384 bytes/],
        ['a: [', /not valid YAML/],
      ]) {
        fixture.write('init.yml', `#cloud-config\n${text}\n`);
        for (const command of ['create 1gb a1', 'create 1gb a1 --dry-run', 'plan', 'apply --yes'])
          expect(await run(fixture, command)).toMatchObject(refusal(cause));
      }
      expect(existsSync(fixture.at('.belt/default'))).toBe(false);
    } finally {
      await fake.close();
    }
  });

  test.each([
    ['--log-driver', { 'log-driver': 'local' }, 'refuse'],
    ['--registry-mirror', { 'registry-mirrors': ['https://mirror.example'] }, 'refuse'],
    ['--containerd', { 'log-driver': 'local' }, 'write'],
  ])('dockerd runs with %s, and engine_config is %j', (flag, config, verdict) => {
    const { host } = hostFacts(['engine /usr/sbin/dockerd', `daemon 0 /usr/sbin/dockerd -H ${flag}`]);
    expect(evaluateConfig(host, { kind: 'docker', version: '', installUrl: '', config }, '', true).do).toBe(verdict);
  });

  test('a dry run of restore writes nothing in an empty folder', async () => {
    using old = project();
    using empty = project({}, old.cloud);
    await run(old, 'cluster new shop');
    old.write('b.age', (await backupOf(old.at('.belt/shop'), old.nowMs)).sealed);
    const { stderr } = await run(
      empty,
      `backup restore --from ${old.at('b.age')} --managers mg9 --identity ${old.at('.belt/shop/backup.key')} --dry-run`,
    );
    // The backup was opened, and the plan got as far as looking for the machine.
    expect(stderr).toContain('mg9');
    expect(readdirSync(empty.folder)).toEqual([]);
  });
});

describe('suggestions', () => {
  test('latest skips a damaged backup with a warning', async () => {
    using fixture = project();
    await run(fixture, 'cluster new shop');
    const { sealed } = await backupOf(fixture.at('.belt/shop'), fixture.nowMs);
    fixture.write('.belt/shop/backups/2026-01-03T00-00-00-000Z.age', '');
    fixture.write('.belt/shop/backups/2026-01-04T00-00-00-000Z.age', sealed.subarray(0, -9));
    const failed = await run(fixture, 'backup show latest');
    expect([failed.exit, failed.stderr]).toEqual([1, expect.stringMatching(/\nnext: ls -l \S+\n$/)]);
    fixture.write('.belt/shop/backups/2026-01-02T03-04-05-000Z.age', sealed);
    const stderr = expect.stringMatching(/warning: [\s\S]*01-04T[\s\S]*01-03T[\s\S]*Using \S+01-02T/);
    expect(await run(fixture, 'backup show latest')).toMatchObject({ exit: 0, stderr });
  });

  test.each([
    ['empty', () => ''],
    ['truncated', (intact) => intact.subarray(0, -9)],
  ])('backup verify fails if the newest file is %s, and suggests the older one', async (_damage, damage) => {
    using fixture = project();
    await run(fixture, 'cluster new shop');
    const { sealed } = await backupOf(fixture.at('.belt/shop'), fixture.nowMs);
    fixture.write('.belt/shop/backups/2026-01-02T03-04-05-000Z.age', sealed);
    fixture.write('.belt/shop/backups/2026-01-03T00-00-00-000Z.age', damage(sealed));

    const { exit, stderr } = await run(fixture, 'backup verify');
    expect([exit, stderr]).toEqual([1, expect.stringMatching(/newest backup, 2026-01-03\S+ is damaged/)]);
    const [, suggested] = /next: belt (backup verify 2026-01-02\S+)/.exec(stderr);
    expect(await run(fixture, suggested)).toMatchObject({ exit: 0 });
  });

  test('a newer export updates the folder, an older one does not, and missing keys are named', async () => {
    using mine = project();
    using hers = project({}, mine.cloud);
    const recipient = (await run(hers, 'cluster import')).stdout.trim();
    for (const name of ['node1', 'node2']) {
      mine.nowMs += 60_000;
      await run(mine, `create 512mb ${name}`);
      await run(mine, `cluster export ${hers.at(`${name}.age`)} --name ann --to ${recipient}`);
      expect((await run(hers, `cluster import ${name}.age`)).exit).toBe(0);
      if (name === 'node1') await run(hers, 'cluster update concurrency=3');
    }
    expect(readFileSync(hers.at('.belt/default/state.json'), 'utf8')).toContain('node2');
    expect(readFileSync(hers.at('.belt/default/config.yml'), 'utf8')).toContain('concurrency: 3');
    expect(await run(hers, 'cluster import node1.age')).toMatchObject(refusal(/older/));
    expect((await run(hers, 'backup create')).stderr).toMatch(/ca\.key is missing.*--with-keys/);
  });
});

describe('text and secrets', () => {
  test('Ansible does not evaluate labels', () => {
    const labels = { x: '{{ 7*7 }}', y: '{% raw %}', z: 'plain' };
    const marked = { x: { __ansible_unsafe: '{{ 7*7 }}' }, y: { __ansible_unsafe: '{% raw %}' }, z: 'plain' };
    expect(withoutTemplates({ labels })).toEqual({ labels: marked });
  });

  const AGE = `AGE-SECRET-KEY-1${'Q7'.repeat(29)}`;
  test.each([
    ['backup verify latest --identity', AGE],
    ['cluster import f --identity', AGE],
    ['cluster export f --name ann --to', AGE],
    ['backup create --recipient', AGE],
    ['ls', AGE],
    ['ls --filter', `BELT-1-${'ab'.repeat(32)}-${'q7'.repeat(16)}`],
    ['cluster use', `dop_v1_${'0f'.repeat(32)}`],
    ['ls -d', 'the-password-in-a-variable'],
  ])('%s does not print a secret (%#)', async (command, secret) => {
    using fixture = project();
    fixture.env.OS_PASSWORD = 'the-password-in-a-variable';
    await run(fixture, 'cluster new shop');
    await backupOf(fixture.at('.belt/shop'), fixture.nowMs);
    for (const flag of ['--debug', '--json']) {
      const { exit, stdout, stderr } = await run(fixture, `${flag} ${command} ${secret}`);
      expect(exit).not.toBe(0);
      expect((stdout + stderr).toLowerCase()).not.toContain(secret.slice(-20).toLowerCase());
    }
  });
});
