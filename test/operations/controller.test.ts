/** Which credentials `belt controller install` copies to the managers. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { collectSecrets } from '../../src/operations/controller/collect-secrets.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';

const AWS = { AWS_ACCESS_KEY_ID: 'AKIAFAKE', AWS_SECRET_ACCESS_KEY: 'hunter2', AWS_REGION: 'eu-west-1' };

function collect(config, variables = {}, request = {}) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-controller-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(path.join(cwd, '.belt.yml'), config, { mode: 0o600 });
  writeFileSync(path.join(cwd, 'init.yml'), 'packages: [jq]');
  mkdirSync(path.join(cwd, 'bin'));
  const env = { HOME: cwd, PATH: path.join(cwd, 'bin'), DIGITALOCEAN_TOKEN: 'of-another-cloud', ...variables };
  const ports = { cwd, env, now: Date.now, signal: new AbortController().signal };
  return collectSecrets(new Workspace(ports, SILENT, {}, 'keep'), { env: [], hook: null, ...request });
}

test('copies the credentials of the driver in use, and lists them without their values', async () => {
  const { env, files, listed } = await collect('driver: ec2\ncloud_init: init.yml\n', AWS);
  expect(env).toMatchObject({ BELT_EC2_SECRET_ACCESS_KEY: 'hunter2', BELT_EC2_REGION: 'eu-west-1' });
  expect(Object.values(env)).not.toContain('of-another-cloud');
  expect(Object.values(files)).toEqual([btoa('packages: [jq]')]);
  expect(listed.join()).toContain('$AWS_SECRET_ACCESS_KEY');
  expect(listed.join()).not.toContain('hunter2');
});

test("prefers the machines' own identity", async () => {
  const config = 'ec2: { instance_profile: belt-shop }\n';
  expect(Object.values((await collect(config, { ...AWS, AWS_SESSION_TOKEN: 't' })).env)).not.toContain('hunter2');
  const azure = await collect('azure: { managed_identity: true }\n', { AZURE_CLIENT_SECRET: 'hunter2' });
  expect(Object.values(azure.env)).not.toContain('hunter2');
});

test.for([
  ['temporary credentials', 'driver: ec2', { ...AWS, AWS_SESSION_TOKEN: 't' }, {}, 'refused'],
  ['a missing hook program', 'driver: local', {}, { hook: './missing' }, 'config'],
  ['an unset variable', 'driver: local', {}, { env: ['UNSET'] }, 'usage'],
] as const)('refuses %s', async ([, config, env, request, code]) => {
  await expect(collect(config, env, request)).rejects.toMatchObject({ code });
});
