/** Arguments stay text in the files that belt writes, and a pipe is read like a file. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { renderInitialFile } from '../../src/config/initial-cluster-file.ts';
import { readUserText } from '../../src/files/user-text.ts';
import { stage } from './line.ts';

test.each(['null', 'true', '1e3'])('belt init %s names that cluster', async (name) => {
  using cli = stage();
  expect(await cli.belt('init', name)).toMatchObject({ exit: 0 });
  expect(parse(readFileSync(path.join(cli.folder, 'belt.cluster.yml'), 'utf8')).cluster).toBe(name);
});

test.each(['2gb\n    spot: true', 'a, b', 'a #b', '*a', `${'long '.repeat(30)}\nline`])('%j adds no key', (text) => {
  const options = { cluster: 'a', driver: 'local', topology: '1/1', workers: 1, allowFrom: null };
  const { groups } = parse(renderInitialFile({ ...options, regions: [text], size: text, workerSize: text }));

  expect(groups.managers).toEqual({ role: 'manager', topology: '1/1', regions: [text], size: text, names: 'mg[0:9]' });
  expect(groups.workers.size).toBe(text);
});

test('stdin may be UTF-16', () => {
  using cli = stage();
  const file = 'cluster: shop\ngroups: { managers: { role: manager, topology: 1/1, size: 512mb } }\n';
  const options = { cwd: cli.folder, input: Buffer.from(`\ufeff${file}`, 'utf16le'), encoding: 'utf8' };
  const belt = path.join(import.meta.dirname, '../../bin/belt');

  expect(spawnSync(belt, ['plan', '-f', '-', '--driver', 'local'], options)).toMatchObject({ status: 0 });
}, 120_000);

test('endless input is not mistaken for a file to look at', () => {
  expect(() => readUserText('/dev/zero')).toThrow(expect.objectContaining({ next: expect.stringContaining('prints') }));
});
