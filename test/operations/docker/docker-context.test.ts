/** Docker contexts belong to a cluster ID, because two folders can each have a cluster named `default`. */
import { createHash } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';

test('neither updates nor removes another folder’s context with the same name', async () => {
  using fixture = stage();
  fixture.env['HOME'] = fixture.folder;
  const id = createHash('sha256').update('belt-default').digest('hex');
  const folder = path.join(fixture.folder, '.docker/contexts/meta', id);
  const file = path.join(folder, 'meta.json');
  const write = (owner: string): void => {
    mkdirSync(folder, { recursive: true });
    writeFileSync(file, JSON.stringify({ Name: 'belt-default', Metadata: { ClusterId: owner } }));
  };
  write('another');
  const before = readFileSync(file, 'utf8');
  expect((await fixture.belt('create', '512mb', 'node1')).exit).toBe(0);
  const restarted = await fixture.belt('restart', 'node1');
  expect([restarted.exit, restarted.stderr]).toEqual([0, expect.not.stringContaining('context')]);
  expect((await fixture.belt('context', '--remove')).stdout).toBe('belt-default: not found\n');
  expect((await fixture.belt('cluster', 'rm', 'default', '--yes')).exit).toBe(0);
  expect(readFileSync(file, 'utf8')).toBe(before);

  expect((await fixture.belt('create', '512mb', 'node1')).exit).toBe(0);
  const state = readFileSync(path.join(fixture.folder, '.belt/default/state.json'), 'utf8');
  const clusterId = /"id":\s*"([0-9a-f]{32})"/.exec(state)?.[1] ?? '';
  write(clusterId);
  const config = path.join(fixture.folder, '.docker/config.json');
  writeFileSync(config, JSON.stringify({ currentContext: 'belt-default', credsStore: 'pass' }));
  // Removing the last machine leaves the context without an endpoint.
  expect((await fixture.belt('rm', '--yes', 'node1')).exit).toBe(0);
  expect(existsSync(file)).toBe(false);
  expect(JSON.parse(readFileSync(config, 'utf8'))).toEqual({ credsStore: 'pass' });
  write(clusterId);
  expect((await fixture.belt('cluster', 'rm', 'default', '--yes')).exit).toBe(0);
  expect(existsSync(file)).toBe(false);
});

test('warns when it replaces the context of a cluster in another directory', async () => {
  using fixture = stage();
  fixture.env['HOME'] = fixture.folder;
  expect((await fixture.belt('create', '512mb', 'mg0')).exit).toBe(0);
  const managers = [{ name: 'mg0', id: 'a'.repeat(32), address: '127.0.0.1:2378' }];
  const cache = { version: 2, managers, leader: 'mg0', keys: {}, expires: {}, epoch: 0, mesh: false };
  const agents = { ...cache, revoked: [], revokedOperators: [], revokedWord: null };
  writeFileSync(path.join(fixture.folder, '.belt/default/agents.json'), JSON.stringify(agents));
  const first = await fixture.belt('context');
  expect([first.exit, first.stderr]).toEqual([0, expect.not.stringContaining('Replaced context')]);
  const meta = path.join(fixture.folder, '.docker/contexts/meta');
  const file = path.join(meta, createHash('sha256').update('belt-default').digest('hex'), 'meta.json');
  writeFileSync(file, JSON.stringify({ Name: 'belt-default', Metadata: { ClusterId: 'another' } }));
  expect((await fixture.belt('context')).stderr).toContain('in another directory');

  // Anyone with write access could redirect docker, which uses the operator's key.
  const open = path.join(fixture.folder, 'open');
  mkdirSync(open);
  chmodSync(open, 0o777);
  fixture.env['DOCKER_CONFIG'] = open;
  const refused = await fixture.belt('context');
  expect([refused.exit, refused.stderr]).toEqual([5, expect.stringContaining(`${open} is world-writable`)]);
  expect(readdirSync(open, { recursive: true }).filter((name) => String(name).endsWith('.pem'))).toEqual([]);
});
