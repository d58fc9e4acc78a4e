import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const CONTEXT = new URL('../../src/cli/command-context.ts', import.meta.url).href;

/**
 * Loads a cloud driver, repeatedly parses a large list while keeping the last, and prints the young generation size.
 */
const READ_LISTS = `
  const { Context } = await import('${CONTEXT}');
  const { tmpdir } = await import('node:os');
  const { signal } = new AbortController();
  const ports = { cwd: tmpdir(), env: {}, now: Date.now, signal, drivers: { ec2: { name: 'ec2' } } };
  await new Context(ports, {}, {}, 'ls').driver('ec2');
  const text = JSON.stringify(Array.from({ length: 20_000 }, (_, id) => ({ id, tags: { name: 'node' + id } })));
  let last;
  for (let read = 0; read < 40; read++) last = [last?.length, JSON.parse(text)];
  const { getHeapSpaceStatistics } = await import('node:v8');
  console.log('young', getHeapSpaceStatistics().find((one) => one.space_name === 'new_space').space_size);
`;

test('the CLI keeps its young generation small when it reads long lists', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', READ_LISTS]);
  expect(Number(/young (\d+)/.exec(stdout)?.[1])).toBeLessThanOrEqual(8 * 1024 * 1024);
});
